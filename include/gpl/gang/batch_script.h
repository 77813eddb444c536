#pragma once

#include <string>
#include <vector>

#include "gpl/core/job.h"
#include "gpl/core/result.h"

/// What this program is within a job that runs a Slurm batch script. The `be_` functions take the
/// process over, and return a status as waitpid(2) does.
namespace gpl::gang {

/// Runs the script `words[0]` with Slurm's variables, and with stand-ins for srun and scontrol on
/// its PATH. Its output is passed on, and also written to the files that `batch` names.
Result<int> be_batch_script(const BatchScript& batch, std::vector<std::string> words);

/// Whether this process descends from such a script.
bool is_inside_batch_script();

/// Removes the "NAME=VALUE" entries that describe the enclosing batch job, if there is one. They
/// would be wrong in a job that it submits.
std::vector<std::string> without_job_variables(std::vector<std::string> environment);

/// Starts the tasks of one job step on the job's nodes, and waits for them.
Result<int> be_srun(const std::vector<std::string>& arguments);
/// Implements `scontrol show hostnames`, and explains that nothing else is available.
Result<int> be_scontrol(const std::vector<std::string>& arguments);

}  // namespace gpl::gang
