#pragma once

#include "core/state/state_change.h"

namespace gpl {

inline bool asks_for_build(const Outcome& outcome) {
  const auto* failed = std::get_if<FailedToStart>(&outcome);
  return failed != nullptr && *failed->needs_build;
}

/// Updates JobRecord::builds for tasks that have ended. If their worker lacks the job's locked
/// environment, this starts a build there or joins one, and returns true: the caller must queue the
/// tasks again.
bool update_builds(State& state, StateChange& change, const PlacedTasks& placed,
                   const TasksEnd& end, Instant at);

}  // namespace gpl
