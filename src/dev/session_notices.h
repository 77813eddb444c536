#pragma once

#include <string>
#include <string_view>

/// Shows the worker's warnings in the terminals of a session, whose user does not watch the job's
/// log. The keeper writes them to the standard input of the session's first process.
namespace gpl::dev {

/// With this line of sh, zsh or fish, an interactive shell registers its terminal.
inline constexpr std::string_view register_terminal_command =
    "/bin/sh -c 'tty > \"$GPL_SESSION/terminals/$PPID\"' 2> /dev/null\n";

/// Starts a thread that copies standard input to the registered terminals.
void start_relaying_notices(const std::string& session_directory);

}  // namespace gpl::dev
