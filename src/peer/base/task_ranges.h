#pragma once

#include <optional>
#include <string>
#include <vector>

#include "gpl/core/cluster_state.h"
#include "gpl/core/id.h"

namespace gpl::peer {

/// Sorts the ranges, and joins those that overlap or touch.
std::vector<TaskRange> merge_task_ranges(std::vector<TaskRange> ranges);

/// Returns the tasks that both ranges have. An absent `among` has all tasks.
std::optional<TaskRange> clip_tasks(TaskRange tasks, const std::optional<TaskRange>& among);

/// Returns "job 7" for a single job, otherwise "tasks 0-3,9 of job 7" or "node 1 of job 7". Names
/// at most ten ranges. Requires merged ranges.
std::string describe_tasks(const JobRecord& job, const std::vector<TaskRange>& tasks);

/// Like ClusterState::stored, but a task of a gang array includes all of its nodes.
std::vector<StoredTasks> selected_rows(const ClusterState& state, JobId job,
                                       const std::optional<TaskRange>& tasks);

}  // namespace gpl::peer
