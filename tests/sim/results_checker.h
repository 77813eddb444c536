#pragma once

#include "gpl/core/attempt.h"
#include "gpl/core/cluster_state.h"
#include "gpl/core/id.h"
#include "sim/process_checker.h"
#include "sim/world.h"

namespace gpl::sim {

/// What a simulated attempt leaves on its worker if it starts.
TaskResults results_of(const Fence& attempt, bool is_call = false);

/// Checks the table of stored tasks against the processes that really ran. Every task that started
/// has exactly one row, which names its last attempt and that attempt's peer. Only a later attempt
/// that was lost, and so may have started, can take its place.
void check_stored_tasks(World& world, const ProcessChecker& processes, const ClusterState& state,
                        const JobRecord& job);

}  // namespace gpl::sim
