#pragma once

#include "gpl/core/job.h"

namespace gpl::jobspec {

/// Warns on stderr if the command has a launcher option that overwrites CUDA_VISIBLE_DEVICES.
void warn_if_command_selects_gpus(const JobDescription& job);

}  // namespace gpl::jobspec
