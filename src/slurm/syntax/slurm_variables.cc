#include "gpl/slurm/syntax/slurm_variables.h"

#include <algorithm>

#include "gpl/core/command_line.h"
#include "gpl/core/text.h"

namespace gpl::slurm {

std::string variable_for_option(std::string_view option) {
  const bool names_job = has_word("partition account qos", option);
  if (!names_job &&
      !has_word("gpus gpus-per-node gpus-per-task ntasks-per-gpu cpus-per-gpu", option))
    return "";
  std::string name = names_job ? "SLURM_JOB_" : "SLURM_";
  for (const char c : option) name += c == '-' ? '_' : static_cast<char>(c - 'a' + 'A');
  return name;
}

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
  if (batch != nullptr && *batch->is_in_place) variables.push_back({in_place_variable, "1"});
  if (batch != nullptr && !batch->input->empty())
    variables.push_back({input_variable, *batch->input});
  return variables;
}

}  // namespace gpl::slurm
