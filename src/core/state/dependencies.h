#pragma once

#include <vector>

#include "core/state/state.h"
#include "gpl/core/cluster_state.h"
#include "gpl/core/job.h"

/// The rules of --after. These functions only read the state; StateChange acts on their results.
namespace gpl {

/// Whether a dependency of `dependent` is met. Requires that the other job has ended, and that the
/// condition is not After::each.
bool is_satisfied(const State& state, const Dependency& dependency, const JobRecord& dependent);

/// Whether a job that has ended started any attempt, or failed to start one on a peer.
bool was_attempted(const State& state, const JobRecord& job);

bool has_task_dependencies(const JobRecord& job);

/// Whether dependencies keep all of the job's waiting tasks from starting.
bool is_blocked(const State& state, const JobRecord& job);

/// Whether the other job has yet to end or, for After::start, to start.
bool is_undecided(const State& state, const Dependency& dependency);

/// Resolves BatchScript::is_singleton of a job that is not in the state yet.
Status add_singleton_dependencies(const State& state, JobRecord& job);

/// Tasks whose After::each dependencies are decided.
struct UnblockedTasks {
  TaskRange tasks;
  const Dependency* unmet = nullptr;  ///< Points into the job's description
  bool is_pruned = false;             ///< none is unmet, but a counterpart was pruned
};

/// Returns the decided ranges among the job's blocked tasks in `among`, in ascending order.
std::vector<UnblockedTasks> find_unblocked(const State& state, const JobRecord& job,
                                           TaskRange among);

}  // namespace gpl
