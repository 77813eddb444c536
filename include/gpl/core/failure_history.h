#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "gpl/core/id.h"
#include "gpl/core/time.h"

namespace gpl {

/// A machine, or one of its cards, where no attempt of a job has succeeded since some failed.
struct FailingPlace {
  PeerId peer;
  std::string device;  ///< Accelerator::id; "": the whole machine
  std::string peer_name;
  std::uint32_t failures = 0;
  Instant last_at = {};
  Duration longest = {};           ///< of the failed attempts
  AttemptId next_assignment = {};  ///< the first one that was made after the last failure
  std::uint32_t trials = 0;        ///< failed assignments that were made after an earlier failure
  friend bool operator==(const FailingPlace&, const FailingPlace&) = default;
};

/// Where the attempts of one job fail. It steers that job, and no other.
struct FailureHistory {
  /// A job that fails in this many places is taken to fail everywhere.
  static constexpr std::size_t max_places = 256;
  /// By peer and device. A failure on a card also counts for its machine.
  std::vector<FailingPlace> places;
  /// The failures that were followed by a success in the same place, which was thus not at fault.
  std::uint64_t excused = 0;
  PeerId succeeded_on;  ///< of the last success since the first failure; PeerId{}: there was none
  std::vector<std::string> succeeded_devices;
  friend bool operator==(const FailureHistory&, const FailureHistory&) = default;
};

struct JobRecord;

/// The places where the job kept failing although it succeeds elsewhere, at most 16.
std::vector<FailingPlace> failing_places(const JobRecord& job);

}  // namespace gpl
