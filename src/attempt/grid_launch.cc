#include "attempt/grid_launch.h"

#include <utility>

#include "gpl/attempt/attachments.h"
#include "gpl/core/text.h"
#include "gpl/posix/file.h"
#include "gpl/posix/job_files.h"

namespace gpl::attempt {
namespace {

Result<GridValues> read_grid_values(const Grid& grid, TaskId task,
                                    const std::string& staged_files) {
  if (!has_attached_rows(grid)) return task_values(grid, task);
  const Result<posix::Fd> directory = posix::open_job_directory(staged_files);
  if (!directory.ok()) return directory.error();
  const Result<std::string> row =
      read_line(std::string(grid_path), attached_row_of(grid, task), directory.value().get());
  if (!row.ok()) return Error{row.error().code, "cannot read the task's row of the --grid-file"};
  return task_values(grid, task, row.value());
}

}  // namespace

Status apply_grid_values(const Grid& grid, TaskId task, const std::string& staged_files,
                         std::vector<std::string>& command,
                         std::vector<EnvironmentVariable>& variables) {
  const Result<GridValues> values = read_grid_values(grid, task, staged_files);
  if (!values.ok()) return values.error();
  Result<std::vector<std::string>> filled = task_command(command, values.value());
  if (!filled.ok()) return filled.error();
  command = std::move(filled).value();
  std::size_t bytes = 0;
  for (EnvironmentVariable& variable : variables) {
    bytes += filled_bytes(variable.value, values.value());
    if (bytes > max_filled_bytes)
      return Error{Code::invalid, "with the task's values, the variables exceed " +
                                      format_memory_size(max_filled_bytes)};
    variable.value = with_values(variable.value, values.value());
  }
  for (const auto& [name, text] : values.value()) variables.push_back({grid_variable(name), text});
  variables.push_back({"GPL_TASK_NAME", task_directory(grid, task)});
  return success();
}

}  // namespace gpl::attempt
