#include "peer/base/task_ranges.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "gpl/core/job.h"
#include "gpl/core/text.h"

namespace gpl::peer {

std::vector<TaskRange> merge_task_ranges(std::vector<TaskRange> ranges) {
  std::sort(ranges.begin(), ranges.end());
  std::vector<TaskRange> merged;
  for (const TaskRange& range : ranges) {
    if (!merged.empty() && range.first.value <= merged.back().last.value + 1)
      merged.back().last = std::max(merged.back().last, range.last);
    else
      merged.push_back(range);
  }
  return merged;
}

std::optional<TaskRange> clip_tasks(TaskRange tasks, const std::optional<TaskRange>& among) {
  if (among && is_node_id(tasks.first) && selects_id(*among, tasks.first)) return tasks;
  if (among) tasks = {std::max(tasks.first, among->first), std::min(tasks.last, among->last)};
  return tasks.first <= tasks.last ? std::optional(tasks) : std::nullopt;
}

std::vector<StoredTasks> selected_rows(const ClusterState& state, JobId job,
                                       const std::optional<TaskRange>& tasks) {
  std::vector<StoredTasks> rows;
  for (const TaskRange& ids : selected_ids(tasks))
    for (StoredTasks& row : state.stored(job, ids)) rows.push_back(std::move(row));
  return rows;
}

std::string describe_tasks(const JobRecord& job, const std::vector<TaskRange>& tasks) {
  constexpr std::size_t max_named_ranges = 10;
  if (!is_spread(*job.description) || tasks.empty()) return name_of_job(job.id);
  std::string text = is_single_gang(*job.description) ? "node" : "task";
  if (tasks.size() > 1 || tasks.front().count() > 1) text += 's';
  std::uint64_t unnamed = 0;
  for (std::size_t i = 0; i < tasks.size(); ++i) {
    if (i >= max_named_ranges) {
      unnamed += tasks[i].count();
      continue;
    }
    text += i == 0 ? ' ' : ',';
    text += format_task_id(tasks[i].first);
    if (tasks[i].count() > 1) text += "-" + format_task_id(tasks[i].last);
  }
  if (unnamed > 0) text += " and " + std::to_string(unnamed) + " more";
  return text + " of " + name_of_job(job.id);
}

}  // namespace gpl::peer
