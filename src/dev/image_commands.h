#pragma once

#include <string>
#include <vector>

#include "gpl/core/result.h"
#include "gpl/posix/fd.h"
#include "gpl/posix/signals.h"

/// Starts commands in a session's container from outside, through a socket in its directory.
namespace gpl::dev {

struct ImageCommand {
  std::vector<std::string> arguments;
  std::vector<std::string> variables;  ///< "NAME=VALUE", in addition to the container's
  /// A login gets no signals from its caller, and is not killed with it.
  bool is_login = false;
};

Result<posix::Fd> listen_for_commands(const std::string& directory);
/// Runs in the container. After SIGTERM, it returns when all its descendants have exited.
/// `signals` must have SIGCHLD and SIGTERM.
void serve_commands(int listener, posix::Signals& signals);
/// Runs a command with this process's streams, and returns its exit code as a shell would.
Result<int> run_in_image(const std::string& directory, ImageCommand command);

}  // namespace gpl::dev
