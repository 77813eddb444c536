#pragma once

#include "gpl/posix/spawn.h"

namespace gpl::slurm {

/// Replaces this process with the command, in the current directory. On failure, prints the cause
/// and returns the exit code that a shell would use.
int exec_command(const posix::Command& command);

}  // namespace gpl::slurm
