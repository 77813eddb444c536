#pragma once

#include <array>
#include <cstdint>
#include <string>

#include "gpl/core/job.h"
#include "gpl/core/result.h"
#include "gpl/posix/spawn.h"
#include "slurm/runtime/batch_signals.h"
#include "slurm/runtime/step.h"

namespace gpl::slurm {

/// Opens the files for a task's stdout and stderr. A stream that the step does not redirect has an
/// invalid descriptor.
Result<std::array<posix::Fd, 2>> open_task_files(const Step& step, std::uint32_t rank,
                                                 const TaskPlace& place);

/// Returns the file that a task reads because of --input, or "" for srun's own input.
std::string task_input_path(const Step& step, std::uint32_t rank, const TaskPlace& place);
/// The descriptor is invalid if `path` is empty.
Result<posix::Fd> open_input_file(const std::string& path);

/// Redirects this process's standard streams to the files of the step's first task.
Status redirect_to_task_files(const Step& step, const TaskPlace& place);

/// Runs the command in this process group, so that it receives the job's signals directly. Its
/// stdout and stderr are passed on, and copied to the files that `batch` names. A file that cannot
/// be written is reported, and fails only a job that runs in place.
/// Returns the command's wait status.
Result<int> run_with_output_files(const posix::Command& command, const BatchScript& batch,
                                  BatchSignals& requests);

}  // namespace gpl::slurm
