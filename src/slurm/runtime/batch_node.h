#pragma once

#include <string>

#include "gpl/posix/spawn.h"

namespace gpl::slurm {

/// Puts the Slurm commands and gpl-task into a directory on the job's PATH.
Status link_batch_commands(const std::string& folder, const posix::Command& job);

/// Makes the name and the address of a job's only node usable. `folder` is not yet on the PATH.
Status prepare_single_node(const std::string& folder, posix::Command& job);

}  // namespace gpl::slurm
