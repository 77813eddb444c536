#pragma once

#include <map>
#include <vector>

#include "gpl/core/cluster_state.h"

namespace gpl {

/// A running task that has nested calls. Valid until the state changes.
struct RunningCaller {
  const PlacedTasks* placed = nullptr;
  const NestedCalls* calls = nullptr;
  std::vector<const JobRecord*> awaited = {};  ///< empty unless the task is blocked
};
/// By assignment, so a caller comes before the callers among its own calls.
using RunningCallers = std::map<AttemptId, RunningCaller>;

/// Leaves out the tasks that are being stopped.
RunningCallers running_callers(const ClusterState& state);
/// The assignments of the task's actors and paused generators. They last as long as it is blocked.
std::vector<const PlacedTasks*> lasting_calls_of(const ClusterState& state,
                                                 const RunningCaller& caller);
/// Its actors, and its generators except one that is all it waits for.
std::vector<const PlacedTasks*> lending_calls_of(const ClusterState& state,
                                                 const RunningCaller& caller);

}  // namespace gpl
