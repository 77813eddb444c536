#pragma once

#include <vector>

#include "gpl/core/result.h"
#include "gpl/posix/fd.h"
#include "slurm/runtime/step.h"

namespace gpl::slurm {

/// Returns for each rank a descriptor that delivers all of standard input. It is invalid if the
/// task needs no copy, as with --input=FILE or a device. A pipe is copied by a thread that ends
/// with the process, and one reader can then be at most 256 MiB ahead of another.
Result<std::vector<posix::Fd>> copy_standard_input(const Step& step,
                                                   const std::vector<TaskPlace>& places);

}  // namespace gpl::slurm
