#include "gpl/client/grid_status.h"

#include <algorithm>

#include "gpl/client/job_grid.h"
#include "gpl/core/text.h"
#include "gpl/views/grid_json.h"

namespace gpl::client {
namespace {

std::vector<TaskRange> selected_grid_tasks(JobId job, const std::vector<ChosenJob>& chosen) {
  std::vector<TaskRange> ranges;
  for (const ChosenJob& each : chosen)
    if (each.job.id == job && each.tasks) ranges.push_back(array_tasks_of(*each.tasks));
  return ranges;
}

std::string format_axis(const GridAxis& axis) {
  constexpr std::uint64_t max_values = 8;
  const std::uint64_t count = count_points(axis);
  if (axis.names.size() > 1 || axis.attached_rows > 0)
    return joined(axis.names, ", ") + ": " + counted(count, "row") +
           (axis.values.empty() ? ", which have expired or are unreachable" : "");
  const auto value = [&](std::uint64_t i) {
    return axis.range ? range_value(*axis.range, i) : shell_words(gpl::shortened({axis.values[i]}));
  };
  std::string text = axis.names.front() + "=" + value(0);
  if (count > max_values)
    return text + "," + value(1) + ",...," + value(count - 1) + " (" + counted(count, "value") +
           ")";
  for (std::uint64_t i = 1; i < count; ++i) text.append(",").append(value(i));
  return text;
}

}  // namespace

std::string format_grid_status(Session& session, wire::JobSummary& job) {
  const Grid* grid = grid_for_display(session, job);
  if (grid == nullptr) return "";
  std::string text;
  for (const GridAxis& axis : grid->axes)
    text += "  grid       " + printable(format_axis(axis)) + "\n";
  return text;
}

Json grid_status_json(Session& session, wire::JobSummary& job,
                      const std::vector<ChosenJob>& chosen) {
  const Grid* grid = grid_for_display(session, job);
  if (grid == nullptr) return nullptr;
  const JobShape& shape = job.description->shape;
  std::vector<TaskRange> ranges = selected_grid_tasks(job.id, chosen);
  if (ranges.empty()) ranges.push_back(tasks_of(shape));
  std::vector<TaskId> tasks = views::first_tasks(shape, ranges, views::max_listed_tasks + 1);
  const bool is_truncated = tasks.size() > views::max_listed_tasks;
  if (is_truncated) tasks.pop_back();
  const auto task_json = [&](TaskId task) {
    return views::grid_task_json(*grid, task, task_values(*grid, task));
  };
  return {{"parameters", parameter_names(*grid)},
          {"tasks", list_of(tasks, task_json)},
          {"truncated", is_truncated}};
}

void report_failed_values(Session& session, JobId job, const Voice& voice) {
  constexpr std::size_t max_reported = 5;
  if (voice.is_quiet() || !session.connected()) return;
  auto listed = list_jobs(session, ask_about(job).queries, true);
  if (!listed.ok() || listed.value().empty()) return;
  wire::JobSummary& summary = listed.value().front();
  const Grid* grid = grid_for_display(session, summary);
  if (grid == nullptr) return;
  for (const TaskId task :
       views::first_tasks(summary.description->shape, summary.failed_tasks, max_reported))
    voice.say("failed: " + std::to_string(job.value) + "." + task_label(grid, task));
}

}  // namespace gpl::client
