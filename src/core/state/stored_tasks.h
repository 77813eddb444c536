#pragma once

#include <functional>
#include <vector>

#include "core/state/state.h"
#include "gpl/core/attempt.h"
#include "gpl/core/cluster_state.h"
#include "gpl/core/id.h"

/// Maintains the table of StoredTasks and JobRecord::attempt_peers. Jobs that were submitted below
/// the level of StoredPart are left unchanged.
namespace gpl::stored_tasks {

/// Records that an attempt of this assignment has started, or may have.
void record_peer(State& state, const PlacedTasks& placed);

/// Records that the attempts at `tasks` are over and left `results`. Replaces earlier attempts.
void record_attempts(State& state, const PlacedTasks& placed, TaskRange tasks, TaskResults results);

/// The same for an end that the worker has reported. If an ephemeral worker names a valid holder,
/// that peer takes its place in the rows.
void record_end(State& state, const PlacedTasks& placed, TaskRange tasks, const TasksEnd& end);

/// Removes the rows of a job that is being pruned.
void erase(State& state, const JobRecord& job);

/// Adds a row to the state's index. Requires that its job exists.
void index(State& state, const StoredTasks& row);

/// Implements ClusterState::stored.
std::vector<StoredTasks> of_ended(const State& state, JobId id, TaskRange among);
/// Implements ClusterState::stored_files.
std::vector<StoredTasks> with_files(const State& state, JobId id, TaskRange among);

/// Calls `change` with the rows of the attempts at `tasks` in one assignment, and stores the
/// result. Returns whether a row has changed. The work is bounded by the size of the assignment and
/// the number of earlier attempts.
bool update(State& state, JobId id, const PlacingName& placing, const std::vector<TaskRange>& tasks,
            const std::function<void(StoredTasks&)>& change);

}  // namespace gpl::stored_tasks
