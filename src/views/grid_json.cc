#include "gpl/views/grid_json.h"

namespace gpl::views {

std::vector<TaskId> first_tasks(const JobShape& shape, const std::vector<TaskRange>& ranges,
                                std::size_t limit) {
  std::vector<TaskId> tasks;
  for (const TaskRange& wanted : ranges) {
    if (tasks.size() == limit) break;
    for (const TaskRange& range : tasks_among(shape, wanted))
      for (TaskId task = range.first; task <= range.last && tasks.size() < limit; ++task.value)
        tasks.push_back(task);
  }
  return tasks;
}

Json grid_task_json(const Grid& grid, TaskId task, const GridValues& values) {
  Json object = Json::object();
  for (const auto& [name, text] : values) object[name] = text;
  return {{"task", task}, {"values", object}, {"directory", task_directory(grid, task)}};
}

}  // namespace gpl::views
