#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/job.h"
#include "gpl/core/result.h"

/// The values, directory and command of each task of a grid. Except for `validate`, the functions
/// require a valid grid.
namespace gpl {

struct GridValue {
  std::string name;
  std::string text;
  friend bool operator==(const GridValue&, const GridValue&) = default;
};
using GridValues = std::vector<GridValue>;

/// Returns null for a job without a grid. An abridged description still has its grid.
const Grid* grid_of(const JobDescription& job);

/// Code::invalid names the parameter and the limit.
Status validate(const Grid& grid);
/// The part of validating a job that concerns its grid, if it has one.
Status validate_grid_job(const JobDescription& job);
/// The size that Grid::max_bytes limits.
std::size_t stored_bytes(const Grid& grid);

std::uint64_t count_points(const GridAxis& axis);
std::uint64_t count_points(const Grid& grid);
std::vector<std::string> parameter_names(const Grid& grid);
std::string range_value(const GridRange& range, std::uint64_t index);

/// The task's values in the order of their declaration. Attached rows are left out until they are
/// loaded (gpl/client/job_grid.h).
GridValues task_values(const Grid& grid, TaskId task);

inline bool has_attached_rows(const Grid& grid) { return grid.axes.front().attached_rows > 0; }
/// The number of the attached row that the task uses.
std::uint64_t attached_row_of(const Grid& grid, TaskId task);
/// Like `task_values`, given the task's attached row: its values, separated by NUL bytes.
Result<GridValues> task_values(const Grid& grid, TaskId task, std::string_view attached_row);

/// The directory for the task's output files, such as `07_lr=0.1_seed=2`. It is one name of at most
/// 120 ASCII characters. The task number makes it unique, also on a case-insensitive disk. Attached
/// rows are never part of it, because output files outlive the job's tree.
std::string task_directory(const Grid& grid, TaskId task);

/// `lr=0.1 tag='a b'`: one line that is safe for a terminal. Long values are shortened.
std::string format_values(const GridValues& values);

/// The variable that holds a parameter: GPL_GRID_BATCH_SIZE for `batch-size`.
std::string grid_variable(std::string_view name);

/// Whether the text contains `{name}` or `{name?}`, other than after `$`.
bool has_placeholder(std::string_view text, std::string_view name);
/// The limit for a command, and for the variables, with their values. It is more than execve takes.
inline constexpr std::size_t max_filled_bytes = std::size_t{8} << 20U;
/// An upper bound for the length that `with_values` returns.
std::size_t filled_bytes(std::string_view text, const GridValues& values);
/// Replaces the placeholders of these values, in one pass.
std::string with_values(std::string_view text, const GridValues& values);

/// Replaces the placeholders in a command. In the script of `sh -c`, a value is quoted as needed.
/// An argument that is only `{name?}` is left out if the value is empty.
/// Code::invalid if a value could be run as code and cannot be quoted.
Result<std::vector<std::string>> task_command(std::vector<std::string> command,
                                              const GridValues& values);
/// Returns the error that `task_command` would return for some task.
Status check_task_commands(const std::vector<std::string>& command, const Grid& grid);

}  // namespace gpl
