#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "gpl/core/pool.h"

/// The client messages for pools.
namespace gpl::wire {

/// The receiving peer makes a dry run and will drive the pool. Answered with PoolText: a note.
struct AddPool {
  std::uint64_t id = 0;  ///< random; a repeated request adds nothing
  Boxed<PoolDefinition> definition;
};
/// Answered with Done.
struct ControlPool {
  enum class Action : std::uint8_t { pause = 0, resume = 1, remove = 2, force_remove = 3 };
  std::uint64_t id = 0;
  Action action = Action::pause;
};
/// Answered with Pools.
struct AskPools {};
/// Answered with PoolText: the stderr of the pool's latest workers.
struct AskPoolLog {
  std::uint64_t id = 0;
};

struct AllocationSummary {
  /// The names appear in JSON output.
  enum class State : std::uint8_t { queued = 0, up = 1, unreachable = 2, stopping = 3 };
  std::uint64_t number = 0;
  std::string engine_id;
  State state = State::queued;
  std::string status;
  std::string worker;  ///< its name; "" if it has none
};
struct PoolSummary {
  /// Without its sample, its allocations, and the options for the engine.
  PoolRecord record;
  std::string driver;
  bool is_driver_up = false;
  std::vector<AllocationSummary> allocations;
};
struct Pools {
  std::vector<PoolSummary> pools;  ///< by name
};
struct PoolText {
  std::string text;
};

}  // namespace gpl::wire
