#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/posix/spawn.h"

namespace gpl::slurm {

/// The job's settings that srun needs. The processes of a batch script inherit them in GPL_BATCH.
struct BatchContext {
  std::uint32_t runner = 0;  ///< the process ID of be_batch_script
  std::uint32_t tasks = 1;
  std::uint32_t cpus_per_task = 1;
  std::uint32_t gpus_per_task = 0;
  std::string folder;  ///< holds the stand-ins, the shell prelude and the lock file of srun

  static constexpr const char* variable = "GPL_BATCH";
  std::string to_text() const;
  /// Returns nothing outside a batch script.
  static std::optional<BatchContext> inherited();

  /// Returns the variables that every node of the job started with.
  Result<posix::Command> initial_environment() const;
};

/// Lists the workers' names, if they serve as host names in the job.
inline constexpr const char* node_names_variable = "GPL_BATCH_NODES";
/// Lists the workers' names and then their host names. Unknown ones are empty.
inline constexpr const char* node_aliases_variable = "GPL_BATCH_ALIASES";
/// The path of gpl-task on any node of a gang, as shell code.
inline constexpr const char* remote_task_helper = R"("${GPL_NODE_SOCKET%/*}/gpl-task")";
inline constexpr const char* gpu_list_variables[] = {
    "CUDA_VISIBLE_DEVICES", "HIP_VISIBLE_DEVICES",   "ZE_AFFINITY_MASK",
    "GPL_GPU_UUIDS",        "GPL_GPU_PCI_ADDRESSES", "GPL_GPU_RENDER_NODES"};

/// Whether the command belongs to a job with BatchScript::is_in_place.
bool is_in_place(const posix::Command& command);

/// Returns the number of tasks on each node. The first nodes take the remainder.
std::vector<std::uint32_t> spread_tasks(std::uint32_t tasks, std::size_t nodes);

/// Returns "" if the variable is not set.
std::string variable_of(const posix::Command& command, std::string_view name);
void put_variable(posix::Command& command, const std::string& name, const std::string& value);

/// The names or addresses of the job's nodes, in order.
std::vector<std::string> batch_nodes(const posix::Command& command);

/// SLURM_JOB_ID. As in Slurm, each task of an array has its own: JOB * 1,000,000 + TASK.
std::string batch_job_id(const posix::Command& command);

}  // namespace gpl::slurm
