#pragma once

#include <string>
#include <vector>

#include "gpl/core/grid.h"

namespace gpl::attempt {

/// Puts a task's values into its command and variables, and adds the grid's own variables.
/// `staged_files` is a directory with the job's unchanged files.
Status apply_grid_values(const Grid& grid, TaskId task, const std::string& staged_files,
                         std::vector<std::string>& command,
                         std::vector<EnvironmentVariable>& variables);

/// Likewise for the task's line. Returns the line.
Result<std::string> apply_line(const JobDescription& job, TaskId task,
                               const std::string& staged_files, std::vector<std::string>& command,
                               std::vector<EnvironmentVariable>& variables);

}  // namespace gpl::attempt
