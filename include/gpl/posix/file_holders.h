#pragma once

#include <sys/types.h>

#include <optional>
#include <string>
#include <vector>

#include "gpl/posix/fd.h"

namespace gpl::posix {

/// Returns the descendants of this process that have the file at `path` open, which is relative to
/// the directory `at`. It returns none where the system does not say. `root` names another process.
std::vector<pid_t> descendants_holding(int at, const std::string& path, pid_t root = 0);
/// Whether a process of any account has this file of the caller open for writing. Only Linux can
/// tell, and only if it grants leases.
std::optional<bool> is_open_for_writing(int at, const std::string& path);

/// Returns a descriptor that becomes readable when the process has exited. It need not be a child.
Fd watch_exit(pid_t process);
/// Whether a signal has ended the process of a `watch_exit`. Returns nothing before it is reaped,
/// and always before Linux 6.15.
std::optional<bool> has_died_of_signal(int exit_descriptor);

}  // namespace gpl::posix
