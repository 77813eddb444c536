#pragma once

#include "gpl/core/job.h"

namespace gpl::slurm {

/// Restricts a batch script to the machines on which `spec.folder` is the same directory as here.
/// Requires `spec.batch`. Code::io if the directory cannot be examined.
Status require_shared_directory(JobSpec& spec);

}  // namespace gpl::slurm
