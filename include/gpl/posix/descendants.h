#pragma once

#include <sys/types.h>

#include <optional>
#include <string>
#include <vector>

#include "gpl/core/time.h"

namespace gpl::posix {

/// Keeps the processes that this one starts among its descendants when their parents end. On Linux
/// they become its children (PR_SET_CHILD_SUBREAPER). Elsewhere they are strays: children of init,
/// which are recognized by their session or by a variable in their environment.
void adopt_orphans();
inline constexpr const char* stray_variable = "GPL_SUPERVISOR";
/// The value of that variable for the processes that this one starts. Nothing on Linux.
std::optional<std::string> stray_mark();
/// Reports a child that was just waited for, so that the rest of its session is still found.
void note_reaped(pid_t child);
/// For a caller without children: returns true if descendants are left. A stray sends no SIGCHLD.
bool has_strays();
/// How often `descendants` has to be called to notice new sessions. Nothing: there are no strays.
std::optional<Duration> stray_scan_interval();
/// The strays of a forked supervisor that was killed. `session` is that of its command, or 0. It
/// must have been in use within the last seconds, because IDs are reused.
std::vector<pid_t> strays_of(pid_t supervisor, pid_t session);

/// The processes below this one, without zombies. Empty unless can_see_processes().
///
/// `outside_session`: leaves out every process of the caller's own session, with what is below it:
/// children that it inherited through exec and that are none of its attempt's.
/// `root`: starts at that process instead of this one.
std::vector<pid_t> descendants(bool outside_session, pid_t root = 0);
/// The children of this process, including zombies. Only Linux lists them.
std::vector<pid_t> own_children();
/// Returns nothing if the process is gone.
std::optional<pid_t> parent_of(pid_t pid);
/// The first 15 bytes of its program's name, or "" if the process is gone.
std::string process_name(pid_t pid);

/// Whether `descendants` can see any: /proc is mounted, or the portable back end finds ps.
bool can_see_processes();

/// Sends `signal_number` to each of `pids` and to its process group when that group is not the
/// caller's: the kernel signals a group as one step, so that a member cannot slip away by forking.
void signal_all(const std::vector<pid_t>& pids, int signal_number);

}  // namespace gpl::posix
