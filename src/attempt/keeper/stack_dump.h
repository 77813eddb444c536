#pragma once

#include "gpl/attempt/guard_runner.h"

namespace gpl::attempt {

/// Returns a launch that prints the Python stacks of an attempt's processes with py-spy. It fails
/// silently if neither the job's PATH nor this process's has py-spy. `job` is the attempt's launch.
Launch stack_dump_launch(Launch job, pid_t first_process);

}  // namespace gpl::attempt
