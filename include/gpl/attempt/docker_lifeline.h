#pragma once

#include <sys/types.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/result.h"

/// Ties a Docker container to its job. The daemon starts the container, so the guard can neither
/// signal its processes nor kill them. Two processes bridge that gap with a FIFO, the lifeline:
///
/// - The proxy is a child of the docker client. It holds the writing end, and writes the number of
///   each signal that it gets. Its title names the init's process ID.
/// - The init is this program as the container's process 1. It delivers those signals, and exits
///   when the FIFO has no writer. The kernel then kills the rest of the container.
namespace gpl::attempt {

/// Where a container has this program: always under Docker, and for gangs and sessions.
inline constexpr const char* program_in_image = "/.gpl-init";

/// Starts the init's error messages.
inline constexpr std::string_view container_init_prefix = "gpl-init: ";

/// Starts the proxy, and replaces this process with the docker client. The FIFO is created in
/// `directory`, which the container must have at the same path. `docker_run` is the client's
/// command up to the image. Returns only on failure.
Error be_docker_client(const std::string& directory, std::vector<std::string> docker_run,
                       const std::vector<std::string>& command);

/// Adds the processes of the containers whose proxies are among `processes`.
std::vector<pid_t> with_docker_processes(const std::vector<pid_t>& processes);

/// Runs the command, and returns the exit code that a shell would report for it.
int be_container_init(const std::string& lifeline, std::uint32_t umask,
                      std::vector<std::string> command);

}  // namespace gpl::attempt
