#pragma once

#include <string>
#include <vector>

#include <memory>
#include "gpl/core/job.h"
#include "gpl/core/result.h"
#include "gpl/gang/node_extension.h"

/// What this program is within a job that runs a Slurm batch script. The `be_` functions take the
/// process over, and return a status as waitpid(2) does.
namespace gpl::slurm {

/// Runs the script `words[0]` with Slurm's variables, and with stand-ins for srun and scontrol on
/// its PATH. Its output is passed on, and also written to the files that `batch` names.
Result<int> be_batch_script(const BatchScript& batch, std::vector<std::string> words);

/// The extension for gang::be_node. It does nothing unless the job runs a batch script.
std::unique_ptr<gang::NodeExtension> make_batch_node(const gang::NodeParts& node);

/// Whether this process descends from such a script, on any node.
bool is_inside_batch_script();

/// Removes the "NAME=VALUE" entries that describe the enclosing batch job, if there is one. They
/// would be wrong in a job that it submits.
std::vector<std::string> without_job_variables(std::vector<std::string> environment);

/// Wraps the shell code that an MPI launcher runs on another node, so that it gets the directory
/// and variables of the script.
std::string with_script_environment(const std::string& line);

/// gpl-task: `exec COMMAND...` becomes a task, `signal NUMBER` signals this node's tasks, and
/// `forward NUMBER TARGET` passes another node's request to the script.
Result<int> be_task_helper(const std::vector<std::string>& arguments);

/// Starts the tasks of one job step on the job's nodes, and waits for them.
Result<int> be_srun(const std::vector<std::string>& arguments);

}  // namespace gpl::slurm
