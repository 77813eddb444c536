#pragma once

#include <fcntl.h>
#include <sys/types.h>

#include <string>

#include "gpl/posix/error.h"
#include "gpl/posix/fd.h"

/// Access to paths that a job controls. An isolated job could replace any directory in such a path
/// with a link to the worker's files, so a process that isolates jobs follows no symbolic link in
/// it. For other processes these are the plain system calls. All of them set errno on failure.
namespace gpl::posix {

Fd open_job_path(int at, const std::string& path, int flags);
bool chmod_job_path(int at, const std::string& path, mode_t mode);
bool unlink_job_path(int at, const std::string& path, int flags = 0);
bool rename_job_path(int from_at, const std::string& from, int to_at, const std::string& to);

inline Result<Fd> open_job_directory(const std::string& path) {
  Fd directory = open_job_path(AT_FDCWD, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (!directory.valid()) return io_error("cannot open directory " + path);
  return directory;
}

}  // namespace gpl::posix
