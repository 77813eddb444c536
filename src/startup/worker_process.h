#pragma once

#include <sys/types.h>

#include <string>

#include "gpl/core/result.h"

namespace gpl::startup {

/// The process that listens at the socket in the state directory, or 0.
pid_t listening_peer(const std::string& state_directory);
/// Sends SIGTERM to the worker, and waits for its exit. Requires pid > 0.
Status stop_process(pid_t pid, const std::string& state_directory);

}  // namespace gpl::startup
