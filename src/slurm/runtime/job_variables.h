#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "gpl/posix/spawn.h"
#include "slurm/runtime/step.h"

/// The variables that only a job with BatchScript::is_in_place exports. The names must agree with
/// the table in slurm_variables.cc.
namespace gpl::slurm {

void export_job_variables(posix::Command& script, const BatchScript& batch);

/// Adds the variables that all tasks of the step share. `nodes` are the job's.
void export_step_variables(posix::Command& task, const Step& step,
                           const std::vector<TaskPlace>& places,
                           const std::vector<std::string>& nodes);

/// Adds this process's ID, and its GPUs under the name `gpus_variable`.
void export_process_variables(posix::Command& command, const char* gpus_variable);

}  // namespace gpl::slurm
