#pragma once

#include <sys/types.h>

#include <optional>
#include <string>

/// The settings of a running worker, for the processes that restart it or start its jobs.
namespace gpl::posix {

/// Returns nothing if the back end cannot read signal masks.
std::optional<bool> blocks_signal(pid_t pid, int number);
/// The lines of cgroups(7) for the process, or "" on a system without cgroups.
std::string control_groups_of(pid_t pid);
/// Changes to the process's working directory. Returns false with errno set.
bool enter_directory_of(pid_t pid);
/// Copies the process's umask, CPU affinity, priority and limits, as far as they can be read and
/// set. The limit on open files is not copied, because a worker raises its own.
void adopt_limits_of(pid_t pid);

}  // namespace gpl::posix
