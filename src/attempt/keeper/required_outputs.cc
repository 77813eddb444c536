#include "attempt/keeper/required_outputs.h"

#include <sys/stat.h>

#include <cerrno>
#include <filesystem>

#include "gpl/attempt/task_lines.h"
#include "gpl/core/job_paths.h"
#include "gpl/posix/job_files.h"

namespace gpl::attempt {
namespace {

/// A link counts as everything below it, because its target may exist only in the job's mounts.
bool is_missing_in(std::filesystem::path directory, const std::filesystem::path& path) {
  for (const std::filesystem::path& name : path) {
    struct stat status = {};
    directory /= name;
    if (::lstat(directory.c_str(), &status) != 0) return errno == ENOENT || errno == ENOTDIR;
    if (S_ISLNK(status.st_mode)) break;
  }
  return false;
}

}  // namespace

std::string find_missing_output(const AttemptOrder& order, const AttemptMounts& mounts) {
  const JobDescription& job = order.description;
  const JobSpec& spec = job.spec;
  if (!*spec.required_outputs || spec.staging != StagingMode::copy || spec.calls || is_gang(job) ||
      is_service(job) || (job.checkpoint && (*job.checkpoint->resumes || order.try_number > 1)))
    return "";
  GridValues values;
  if (*job.line_use != LineUse::argument) {
    const posix::Fd directory = posix::open_job_directory(mounts.staged_files()).value_or({});
    const Result<std::string> line =
        read_line(std::string(lines_path), order.fence.task.value, directory.get());
    if (!line.ok()) return "";
    values = line_values(*job.line_use, line.value());
  }
  for (const std::string& output : **spec.required_outputs) {
    const std::string pattern = relative_path(output);
    const std::string filled = values.empty() ? pattern : with_values(pattern, values);
    if (is_spread(job) && grid_of(job) == nullptr && filled == pattern) continue;
    std::string path = std::filesystem::path(filled).lexically_normal();
    while (path.ends_with('/')) path.pop_back();
    // An isolated job has the two layers of its overlay there.
    if (!path.starts_with('/') && is_missing_in(mounts.visible_directory(), path) &&
        is_missing_in(mounts.staged_files(), path))
      return path;
  }
  return "";
}

}  // namespace gpl::attempt
