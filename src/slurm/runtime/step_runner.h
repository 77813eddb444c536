#pragma once

#include <vector>

#include "gpl/core/result.h"
#include "slurm/runtime/step.h"
#include "slurm/runtime/step_task.h"

namespace gpl::slurm {

/// Runs the step's tasks, and returns a wait status with their highest exit code. A single task may
/// replace this process.
Result<int> run_step(const Step& step, const StepTasks& tasks,
                     const std::vector<TaskPlace>& places);

}  // namespace gpl::slurm
