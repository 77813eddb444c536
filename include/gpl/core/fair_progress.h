#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "gpl/core/accounts.h"

/// The fair-share data that a scheduler keeps between passes. None of it is replicated.
namespace gpl {

/// A part of a person's caps that is set aside for a waiting job. Later jobs cannot use it.
struct Earmark {
  QueuePlace job;
  ResourceAmounts amounts;
};
using Earmarks = std::map<std::string, Earmark, std::less<>>;

/// The position of the current round in one queue.
struct QueueCursor {
  std::optional<QueuePlace> last;     ///< the last job that was examined
  std::optional<QueuePlace> waiting;  ///< the first that could not start; every pass tries it again
};

/// A large job's right to the reservation, whatever the order of people has become.
struct ReservationClaim {
  QueuePlace job;
  Instant from;
  std::int32_t top_priority = 0;          ///< in its queue; a job above this ends the claim
  std::set<std::string> overtakers = {};  ///< people who have started one task ahead of it
};

struct FairProgress {
  std::map<QueueName, QueueCursor> cursors;  ///< empty between rounds
  Earmarks earmarks;                         ///< for the current round
  std::map<QueueName, ReservationClaim> claims;
};

}  // namespace gpl
