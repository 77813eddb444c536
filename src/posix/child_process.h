#pragma once

#include <sys/types.h>

#include <vector>

#include "gpl/posix/fd.h"
#include "gpl/posix/spawn.h"

namespace gpl::posix {

/// The arguments of an exec, prepared before the fork because the child must not allocate memory.
struct PreparedExec {
  const char* program;
  char* const* argv;
  char* const* shell_argv;  ///< ["/bin/sh", program, argv[1]...]
  char* const* environment;
  const char* working_directory;
  Stdio stdio;
  const std::vector<int>* signals;  ///< those that the parent ignores or handles
  int watchdog;                     ///< the child writes its ID here, unless it is -1
};

/// Gives `signals` their default action, and unblocks all signals.
void reset_signals(const std::vector<int>& signals);
/// The last step in the child. Returns only on failure, with errno set.
void exec_prepared(const PreparedExec& prepared);

// The back end implements the following functions.

/// Runs `prepared` in a child with a new session, and waits for the exec. Returns the child, or -1
/// with errno set. If the exec fails, `child_errno` holds the reason.
pid_t start_child(const PreparedExec& prepared, const Command& command, int& child_errno);
/// Starts the process of a Watchdog and sets `input` to its pipe. Returns -1 if none was started.
pid_t start_watchdog(Pipe& input);
/// Like signal_when_parent_ends, for a child that is about to exec.
void tie_to_parent(int signal_number);
/// Returns a descriptor that becomes readable when the child ends, if the system has one.
Fd open_exit_descriptor(pid_t child);

}  // namespace gpl::posix
