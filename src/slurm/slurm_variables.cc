#include "gpl/slurm/slurm_variables.h"

#include "gpl/core/command_line.h"

namespace gpl::slurm {

std::vector<EnvironmentVariable> slurm_variables(const JobDescription& job, const std::string& peer,
                                                 const std::string& folder,
                                                 const std::string& temp_folder) {
  const BatchScript* batch = job.spec.batch->get();
  if (batch == nullptr && (!std::holds_alternative<Array>(job.shape) || job.spec.calls)) return {};
  const Requirement& needs = job.requirement;
  const std::string cpus = std::to_string(needs.cpus.value_or(1));
  std::vector<EnvironmentVariable> variables = {
      {"SLURM_SUBMIT_DIR", folder},
      {"SLURM_TMPDIR", temp_folder},
      {"SLURM_JOB_NAME",
       job.spec.name.empty() ? std::string(base_name(job.spec.command.front())) : job.spec.name},
      {"SLURMD_NODENAME", peer},
      {"SLURM_CPUS_ON_NODE", cpus},
      {"SLURM_JOB_CPUS_PER_NODE", cpus},
      {"SLURM_CPUS_PER_TASK", batch != nullptr ? std::to_string(batch->cpus_per_task) : cpus}};
  // The shape does not record a step. The client passes any other as a variable of the job.
  if (std::holds_alternative<Array>(job.shape)) variables.push_back({"SLURM_ARRAY_TASK_STEP", "1"});
  if (needs.gpus > 0) variables.push_back({"SLURM_GPUS_ON_NODE", std::to_string(needs.gpus)});
  if (needs.memory_bytes)
    variables.push_back({"SLURM_MEM_PER_NODE", std::to_string(*needs.memory_bytes >> 20U)});
  return variables;
}

}  // namespace gpl::slurm
