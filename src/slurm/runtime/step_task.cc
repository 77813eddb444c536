#include "slurm/runtime/step_task.h"

#include <algorithm>

#include "gpl/core/device_visibility.h"
#include "gpl/core/text.h"
#include "gpl/gang/program_scan.h"
#include "gpl/gang/remote_input.h"
#include "gpl/posix/this_process.h"
#include "slurm/runtime/batch_node.h"
#include "slurm/runtime/batch_signals.h"
#include "slurm/runtime/output_files.h"
#include "slurm/runtime/remote_line.h"
#include "slurm/runtime/shell_variables.h"

namespace gpl::slurm {
namespace {

std::string first_mesa_tag(const posix::Command& task) {
  const std::string addresses = variable_of(task, "GPL_GPU_PCI_ADDRESSES");
  return mesa_device_tag(addresses.substr(0, addresses.find(',')));
}

/// False if the script has chosen a card itself.
bool has_default_mesa_card(const posix::Command& task) {
  return variable_of(task, "DRI_PRIME") == first_mesa_tag(task);
}

}  // namespace

StepTasks::StepTasks(const Step& step, const std::vector<TaskPlace>& places,
                     const BatchContext& context, const posix::Command& caller,
                     const posix::Command& job)
    : step_(step),
      places_(places),
      context_(context),
      caller_(caller),
      job_(job),
      uses_jax_(step.tasks > 1 && !is_in_place(job) && gang::ProgramScan(caller).imports("jax")) {}

void StepTasks::add_node_variables(posix::Command& task, const TaskPlace& place) const {
  std::vector<std::string> ranks;
  for (std::size_t rank = 0; rank < places_.size(); ++rank)
    if (places_[rank].node == place.node) ranks.push_back(std::to_string(rank));
  put_variable(task, "SLURM_GTIDS", joined(ranks, ","));
  if (place.node == 0) return;
  for (const char* name : {"SLURMD_NODENAME", "SLURM_TOPOLOGY_ADDR"})
    put_variable(task, name, batch_nodes(job_)[place.node]);
}

posix::Command StepTasks::with_rank(std::uint32_t rank, const TaskPlace& place) const {
  posix::Command task = caller_;
  const auto put = [&](const char* name, std::uint32_t number) {
    put_variable(task, name, std::to_string(number));
  };
  if (!step_.programs.empty() && rank > 0) task.argv = step_.programs[rank];
  put("GPL_STEP_TASKS", step_.tasks);
  put("SLURM_PROCID", rank);
  put("SLURM_LOCALID", place.local_rank);
  put("SLURM_NODEID", place.node_in_step);
  put("SLURM_CPUS_PER_TASK", step_.cpus_per_task);
  // The gang's addresses are those of the job's first node, where this step has no rank 0.
  if (const std::uint32_t first = places_.front().node;
      first > 0 && step_.tasks > 1 &&
      variable_of(task, "MASTER_ADDR") == variable_of(job_, "MASTER_ADDR"))
    put_variable(task, "MASTER_ADDR", batch_nodes(job_)[first]);
  if (is_in_place(job_)) {
    // JAX finds its coordinator in Slurm's variables.
    if (places_.front().node > 0)
      std::erase(task.environment,
                 "JAX_COORDINATOR_ADDRESS=" + variable_of(job_, "JAX_COORDINATOR_ADDRESS"));
    add_node_variables(task, place);
    return task;
  }
  // The script has exported it on purpose.
  if (!step_.preserves_counts && posix::value_in(task.environment, "SLURM_NTASKS"))
    put("SLURM_NTASKS", step_.tasks);
  if (step_.tasks == 1) return task;
  // Frameworks do not detect Slurm here, so they get the variables of torchrun.
  put("RANK", rank);
  put("WORLD_SIZE", step_.tasks);
  put("LOCAL_RANK", place.local_rank);
  put("LOCAL_WORLD_SIZE", place.local_tasks);
  put("NODE_RANK", place.node_in_step);
  if (variable_of(task, "MASTER_ADDR").empty()) put_variable(task, "MASTER_ADDR", "127.0.0.1");
  if (!uses_jax_) return task;
  const std::string endpoint =
      variable_of(task, "MASTER_ADDR") + ":" + variable_of(task, "MASTER_PORT");
  put_variable(task, "JAX_COORDINATOR_ADDRESS", endpoint);
  put_variable(task, "OMPI_MCA_orte_hnp_uri", "0.0;tcp://" + endpoint);
  put("OMPI_COMM_WORLD_SIZE", step_.tasks);
  put("OMPI_COMM_WORLD_RANK", rank);
  put("OMPI_COMM_WORLD_LOCAL_RANK", place.local_rank);
  return task;
}

std::string StepTasks::remote_line(const posix::Command& task, std::uint32_t rank,
                                   bool sends_input) const {
  const TaskPlace& place = places_[rank];
  const RemoteLine remote(job_);
  const std::string input = task_input_path(step_, rank, place);
  // The marker also holds the task's prelude.
  const std::string marker = joined({"\"$SLURM_TMPDIR", remote_task_marker, "$$\""}, "");
  std::vector<std::string> line = {
      sends_input ? gang::remote_reader_prefix : gang::remote_task_prefix,
      "printf %s",
      shell_words({is_in_place(job_) ? "" : shell_prelude(job_, context_.tasks)}),
      ">" + marker,
      "&&",
      remote.enter(task)};
  if (!is_in_place(job_))
    for (const char* name : {"BASH_ENV", prelude_variable})
      line.push_back(joined({name, marker}, "="));
  std::vector<std::string> fields;
  fields.reserve(place.gpus.size());
  for (const std::uint32_t gpu : place.gpus) fields.push_back(std::to_string(gpu + 1));
  for (const char* name : gpu_list_variables)
    if (!fields.empty() && !variable_of(task, name).empty())
      line.push_back(
          joined({name, "=\"$(echo \"$", name, "\" | cut -d, -f", joined(fields, ","), ")\""}, ""));
  if (!fields.empty() && has_default_mesa_card(task)) {
    line.push_back("DRI_PRIME=pci-$(echo $GPL_GPU_PCI_ADDRESSES | tr :. __ | cut -d, -f" +
                   fields.front() + ")");
    if (fields.size() == 1) line.emplace_back("MESA_VK_DEVICE_SELECT_FORCE_DEFAULT_DEVICE=1");
  }
  if (is_in_place(job_)) line.insert(line.end(), {remote_task_helper, "exec"});
  for (const std::string& word : task.argv) line.push_back(remote.quoted(word));
  if (!input.empty()) line.push_back("<" + remote.quoted(input));
  return joined(line, " ");
}

posix::Command StepTasks::command_of(std::uint32_t rank, const TaskPlace& place,
                                     bool sends_input) const {
  posix::Command task = with_rank(rank, place);
  if (place.node > 0) {
    task.argv = {posix::own_program(), "rsh", std::to_string(place.node),
                 remote_line(task, rank, sends_input)};
    return task;
  }
  const bool selects_for_mesa = has_default_mesa_card(task);
  for (const char* name : gpu_list_variables) {
    const std::string list = variable_of(task, name);
    const std::vector<std::string_view> all = split(list, ',');
    std::vector<std::string> own;
    for (const std::uint32_t gpu : place.gpus)
      if (gpu < all.size()) own.emplace_back(all[gpu]);
    if (!list.empty() && !own.empty()) put_variable(task, name, joined(own, ","));
  }
  if (selects_for_mesa) {
    put_variable(task, "DRI_PRIME", first_mesa_tag(task));
    if (place.gpus.size() == 1)
      put_variable(task, "MESA_VK_DEVICE_SELECT_FORCE_DEFAULT_DEVICE", "1");
  }
  if (is_in_place(job_))
    task.argv.insert(task.argv.begin(), {context_.folder + "/gpl-task", "exec"});
  return task;
}

}  // namespace gpl::slurm
