#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "gpl/wire/client_message.h"

namespace gpl::client {

struct GpuHolder {
  JobId job;          ///< 0 if only `title` is known
  std::string title;  ///< the job's name or command
  std::string user;
  std::string slice;  ///< the profile of its MIG slice; "" for the card
  std::optional<std::uint64_t> shared_memory_bytes;
  std::optional<Instant> since;
  std::optional<Duration> idle_for;  ///< set if the job is flagged as idle
};

/// One card with its holders and its load. The strings are not escaped.
struct GpuStatus {
  /// The names appear in metrics and on the web page. A card with an outage is `unusable`. One
  /// that has holders is `held`, even if it is also busy or drained.
  enum class State { free, held, unusable, closed, unreachable, busy, drained };
  PeerId peer_id;
  std::string peer;
  Accelerator device;
  State state = State::free;
  std::vector<GpuHolder> holders;
  GpuReading reading;
  std::vector<GpuReading> history;
  std::string problem;                    ///< why there is no reading, if that is known
  std::vector<std::string> reserved_for;  ///< the people of a reservation that has started
};

/// Lists all cards, by peer and index.
std::vector<GpuStatus> list_gpus(const wire::ClusterStatus& status, const wire::ClusterLoad& load);

}  // namespace gpl::client
