#pragma once

#include <cstddef>
#include <vector>

#include "gpl/core/grid.h"
#include "gpl/views/json.h"

namespace gpl::views {

/// The limit for tasks that are listed with their values in one JSON document or dry run.
inline constexpr std::size_t max_listed_tasks = 10000;

/// The first `limit` tasks of these ranges that the job has.
std::vector<TaskId> first_tasks(const JobShape& shape, const std::vector<TaskRange>& ranges,
                                std::size_t limit);

/// {task, values, directory}.
Json grid_task_json(const Grid& grid, TaskId task, const GridValues& values);

}  // namespace gpl::views
