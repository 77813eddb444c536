#include "gpl/slurm/syntax/slurm_variables.h"

#include <algorithm>

#include "gpl/core/command_line.h"
#include "gpl/core/text.h"

namespace gpl::slurm {
namespace {

enum class Scope { job, step };
/// Frameworks take a `shell_only` variable for a sign of Slurm, so Dialect::gpl does not export it.
enum class Export { always, shell_only, with_option };

struct VariableRow {
  std::string_view names;  ///< without "SLURM_"
  Scope scope = Scope::job;
  Export rule = Export::always;
  Dialect dialect = Dialect::gpl;  ///< Dialect::slurm also has the variables of Dialect::gpl
  std::string_view option = {};
};

constexpr VariableRow variable_rows[] = {
    {"SUBMIT_DIR TMPDIR JOB_NAME CPUS_PER_TASK CPUS_ON_NODE JOB_CPUS_PER_NODE MEM_PER_NODE "
     "GPUS_ON_NODE JOB_NODELIST JOB_NUM_NODES NNODES NTASKS_PER_NODE RESTART_COUNT"},
    {"JOB_ID JOBID NTASKS NPROCS NODELIST TASKS_PER_NODE", Scope::job, Export::shell_only},
    {"PROCID LOCALID NODEID", Scope::step, Export::shell_only},
    {"CLUSTER_NAME GTIDS JOB_GID JOB_GPUS JOB_START_TIME JOB_UID NODE_ALIASES OPEN_MODE "
     "PRIO_PROCESS TASK_PID TOPOLOGY_ADDR TOPOLOGY_ADDR_PATTERN",
     Scope::job, Export::always, Dialect::slurm},
    {"DISTRIBUTION LAUNCH_NODE_IPADDR SRUN_COMM_HOST STEPID STEP_GPUS STEP_ID STEP_NODELIST "
     "STEP_NUM_NODES STEP_NUM_TASKS STEP_TASKS_PER_NODE UMASK",
     Scope::step, Export::always, Dialect::slurm},
    {.names = "JOB_PARTITION", .rule = Export::with_option, .option = "partition"},
    {.names = "JOB_ACCOUNT", .rule = Export::with_option, .option = "account"},
    {.names = "JOB_QOS", .rule = Export::with_option, .option = "qos"},
    {.names = "GPUS", .rule = Export::with_option, .option = "gpus"},
    {.names = "GPUS_PER_NODE", .rule = Export::with_option, .option = "gpus-per-node"},
    {.names = "GPUS_PER_TASK", .rule = Export::with_option, .option = "gpus-per-task"},
    {.names = "NTASKS_PER_GPU", .rule = Export::with_option, .option = "ntasks-per-gpu"},
    {.names = "CPUS_PER_GPU", .rule = Export::with_option, .option = "cpus-per-gpu"}};

std::string full_variable_name(std::string_view name) { return std::string("SLURM_").append(name); }

}  // namespace

bool is_provided(std::string_view name, Dialect dialect) {
  return std::ranges::any_of(variable_rows, [&](const VariableRow& row) {
    return row.rule != Export::with_option && row.dialect <= dialect &&
           std::ranges::count(split(row.names, ' '), name, full_variable_name) > 0;
  });
}

std::vector<std::string> unexported_variables(bool is_under_srun) {
  std::vector<std::string> names;
  for (const VariableRow& row : variable_rows)
    if (row.rule == Export::shell_only && (row.scope == Scope::job || !is_under_srun))
      for (const std::string_view name : split(row.names, ' '))
        names.push_back(full_variable_name(name));
  return names;
}

std::string variable_for_option(std::string_view option) {
  for (const VariableRow& row : variable_rows)
    if (row.rule == Export::with_option && row.option == option)
      return full_variable_name(row.names);
  return "";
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
