#include "attempt/grid_launch.h"

#include <utility>

#include "gpl/attempt/attachments.h"
#include "gpl/core/text.h"
#include "gpl/posix/file.h"
#include "gpl/posix/job_files.h"

namespace gpl::attempt {
namespace {

Status fill_variables(const GridValues& values, std::vector<EnvironmentVariable>& variables) {
  std::size_t bytes = 0;
  for (EnvironmentVariable& variable : variables) {
    bytes += filled_bytes(variable.value, values);
    if (bytes > max_filled_bytes)
      return Error{Code::invalid, "with the task's values, the variables exceed " +
                                      format_memory_size(max_filled_bytes)};
    variable.value = with_values(variable.value, values);
  }
  for (const auto& [name, text] : values) variables.push_back({grid_variable(name), text});
  return success();
}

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
  if (Status set = fill_variables(values.value(), variables); !set.ok()) return set;
  variables.push_back({"GPL_TASK_NAME", task_directory(grid, task)});
  return success();
}

Result<std::string> apply_line(const JobDescription& job, TaskId task,
                               const std::string& staged_files, std::vector<std::string>& command,
                               std::vector<EnvironmentVariable>& variables) {
  const Result<posix::Fd> directory = posix::open_job_directory(staged_files);
  if (!directory.ok()) return directory.error();
  Result<std::string> line =
      read_line(std::string(lines_path), task.value, directory.value().get());
  if (!line.ok() || *job.line_use == LineUse::argument) return line;
  if (!*job.spec.is_session) {
    Result<std::vector<std::string>> filled = line_command(command, *job.line_use, line.value());
    if (!filled.ok()) return filled.error();
    command = std::move(filled).value();
  }
  GridValues values = line_values(*job.line_use, line.value());
  // In a variable, {} is more likely to be JSON.
  const std::string file = values.front().text;
  const bool has_file =
      std::erase_if(values, [](const GridValue& value) { return value.name.empty(); }) > 0;
  if (Status set = fill_variables(values, variables); !set.ok()) return set.error();
  if (has_file) variables.push_back({grid_variable(""), file});
  return line;
}

}  // namespace gpl::attempt
