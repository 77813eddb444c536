#pragma once

#include <sys/types.h>

#include <cstdint>
#include <vector>

namespace gpl::attempt {

/// How long a runtime may take to remove a container whose processes have ended.
inline constexpr std::int64_t container_cleanup_ms = 3000;
inline constexpr std::int64_t container_poll_ms = 20;

/// Returns the job's processes, without those that would forward a signal to them.
std::vector<pid_t> commands_in_container();

/// Signals the descendants of this process, except the container runtime's own. Those would unmount
/// the image or forward the signal a second time. With `only_first_group`, only the process group
/// of the container's command is signalled. Returns false if there is no such process.
bool signal_container(int signal_number, bool only_first_group);

}  // namespace gpl::attempt
