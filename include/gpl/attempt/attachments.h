#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/attempt/task_lines.h"
#include "gpl/core/grid.h"
#include "gpl/core/job.h"

/// Attachments are the parts of a job's description that are too large for the log. They are files
/// in the job's tree: its lines (task_lines.h), its batch script, and a long command.
namespace gpl::attempt {

inline constexpr std::string_view script_path = ".gpl/script";
/// The rows of a large --grid-file, encoded as lines. NUL bytes separate the values of a row.
inline constexpr std::string_view grid_path = ".gpl/grid";
/// Each argument is followed by a NUL byte.
inline constexpr std::string_view command_path = ".gpl/command";
/// Not an attachment: the client adds it for each submission. See JobPython::has_import_hook.
inline constexpr std::string_view import_hook_directory = ".gpl/python";
/// More than execve(2) accepts.
inline constexpr std::size_t max_command_bytes = std::size_t{8} << 20U;

/// Contents by path.
using Attachments = std::map<std::string, std::string, std::less<>>;

/// Returns the paths of the job's attachments.
inline std::vector<std::string_view> attachments_of(const JobDescription& job) {
  std::vector<std::string_view> paths;
  if (job.has_lines) paths.push_back(lines_path);
  if (job.spec.batch->has_value()) paths.push_back(script_path);
  if (*job.spec.has_long_command) paths.push_back(command_path);
  if (const Grid* grid = grid_of(job); grid != nullptr && has_attached_rows(*grid))
    paths.push_back(grid_path);
  return paths;
}

}  // namespace gpl::attempt
