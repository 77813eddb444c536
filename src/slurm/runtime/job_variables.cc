#include "slurm/runtime/job_variables.h"

#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <ctime>

#include "gpl/core/text.h"
#include "gpl/slurm/syntax/host_list.h"

namespace gpl::slurm {
namespace {

/// As in "2,1(x3)".
std::string format_node_counts(const std::vector<std::uint32_t>& counts) {
  std::vector<std::string> runs;
  for (auto first = counts.begin(); first != counts.end();) {
    const auto end = std::find_if(first, counts.end(), [&](auto count) { return count != *first; });
    runs.push_back(std::to_string(*first));
    if (end - first > 1) runs.back().append("(x").append(std::to_string(end - first)).append(")");
    first = end;
  }
  return joined(runs, ",");
}

/// Addresses are not compressed.
std::string format_node_list(const posix::Command& job, const std::vector<std::string>& nodes) {
  return variable_of(job, node_names_variable).empty() ? joined(nodes, ",")
                                                       : compress_host_list(nodes);
}

void put_synonyms(posix::Command& command, std::string_view names, const std::string& value) {
  for (const std::string_view name : split(names, ' '))
    put_variable(command, std::string(name), value);
}

}  // namespace

void export_job_variables(posix::Command& script, const BatchScript& batch) {
  const auto put = [&](std::string_view names, const std::string& value) {
    put_synonyms(script, names, value);
  };
  const std::vector<std::string> nodes = batch_nodes(script);
  const auto cpus = number_in<std::uint32_t>(variable_of(script, "SLURM_CPUS_ON_NODE")).value_or(1);
  put("SLURM_JOB_ID SLURM_JOBID", batch_job_id(script));
  put("SLURM_JOB_NODELIST SLURM_NODELIST", format_node_list(script, nodes));
  put("SLURMD_NODENAME SLURM_TOPOLOGY_ADDR HOSTNAME", nodes.front());
  put("SLURM_TOPOLOGY_ADDR_PATTERN", "node");
  put("SLURM_NODE_ALIASES", "(null)");
  put("SLURM_TASKS_PER_NODE", format_node_counts(spread_tasks(batch.tasks, nodes.size())));
  put("SLURM_JOB_CPUS_PER_NODE", format_node_counts(std::vector(nodes.size(), cpus)));
  put("SLURM_PROCID SLURM_LOCALID SLURM_NODEID SLURM_GTIDS", "0");
  put("SLURM_CLUSTER_NAME", "gpl");
  put("SLURM_JOB_UID", std::to_string(::getuid()));
  put("SLURM_JOB_GID", std::to_string(::getgid()));
  put("SLURM_JOB_START_TIME", std::to_string(std::time(nullptr)));
  put("SLURM_PRIO_PROCESS", std::to_string(::getpriority(PRIO_PROCESS, 0)));
  put("ENVIRONMENT", "BATCH");
  if (batch.appends) put("SLURM_OPEN_MODE", "a");
  // MPI libraries would otherwise look for Slurm's PMI server, and start their daemons with srun.
  put("OMPI_MCA_plm OMPI_MCA_ras PRTE_MCA_plm PRTE_MCA_ras", "^slurm");
  put("HYDRA_LAUNCHER I_MPI_HYDRA_BOOTSTRAP", "ssh");
  put("HYDRA_RMK", "user");
}

void export_step_variables(posix::Command& task, const Step& step,
                           const std::vector<TaskPlace>& places,
                           const std::vector<std::string>& nodes) {
  const auto put = [&](std::string_view names, const std::string& value) {
    put_synonyms(task, names, value);
  };
  std::vector<std::string> names;
  for (const TaskPlace& place : places)
    if (place.local_rank == 0) names.push_back(nodes[place.node]);
  const std::vector<std::uint32_t> counts = spread_tasks(step.tasks, step.nodes);
  put("SLURM_STEP_ID SLURM_STEPID", std::to_string(step.number));
  put("SLURM_STEP_NODELIST", format_node_list(task, names));
  put("SLURM_STEP_NUM_NODES", std::to_string(step.nodes));
  put("SLURM_STEP_NUM_TASKS", std::to_string(step.tasks));
  put("SLURM_STEP_TASKS_PER_NODE", format_node_counts(counts));
  put("SLURM_DISTRIBUTION", step.is_cyclic || step.tasks == step.nodes ? "cyclic" : "block");
  const std::string addresses = variable_of(task, "GPL_NODES");
  put("SLURM_LAUNCH_NODE_IPADDR SLURM_SRUN_COMM_HOST",
      addresses.empty() ? "127.0.0.1" : addresses.substr(0, addresses.find(',')));
  const mode_t mask = ::umask(0);
  ::umask(mask);
  std::array<char, 16> octal = {};
  std::snprintf(octal.data(), octal.size(), "%04o", static_cast<unsigned>(mask));
  put("SLURM_UMASK", octal.data());
  if (!step.name.empty()) put("SLURM_JOB_NAME", step.name);
  if (step.preserves_counts) return;
  put("SLURM_NTASKS SLURM_NPROCS", std::to_string(step.tasks));
  put("SLURM_NNODES", std::to_string(step.nodes));
  put("SLURM_TASKS_PER_NODE", format_node_counts(counts));
  // Lightning refuses to run several tasks without it.
  if (step.tasks > 1) put("SLURM_NTASKS_PER_NODE", std::to_string(counts.front()));
}

void export_process_variables(posix::Command& command, const char* gpus_variable) {
  put_variable(command, "SLURM_TASK_PID", std::to_string(::getpid()));
  if (variable_of(command, "SLURM_GPUS_ON_NODE").empty()) return;
  for (const char* name : gpu_list_variables)
    if (const std::string list = variable_of(command, name);
        !list.empty() && list != "-1" && !std::string_view(name).starts_with("GPL_"))
      return put_variable(command, gpus_variable, list);
}

}  // namespace gpl::slurm
