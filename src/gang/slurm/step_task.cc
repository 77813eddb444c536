#include "gang/slurm/step_task.h"

#include <algorithm>

#include "gang/program_scan.h"
#include "gang/slurm/shell_variables.h"
#include "gpl/core/text.h"
#include "gpl/posix/this_process.h"

namespace gpl::gang {
namespace {

constexpr const char* gpu_list_variables[] = {"CUDA_VISIBLE_DEVICES", "HIP_VISIBLE_DEVICES",
                                              "ZE_AFFINITY_MASK"};

/// Quotes `text` for a shell, but refers to variables where it contains their local values. The
/// other node has its own values for them.
std::string quoted_with_references(std::string_view text,
                                   const std::vector<EnvironmentVariable>& references) {
  for (const auto& [name, value] : references) {
    const std::size_t at = value.starts_with('/') ? text.find(value) : text.npos;
    if (at == text.npos) continue;
    return joined({quoted_with_references(text.substr(0, at), references), "\"$", name, "\"",
                   quoted_with_references(text.substr(at + value.size()), references)},
                  "");
  }
  return shell_words({std::string(text)});
}

}  // namespace

StepTasks::StepTasks(const Step& step, const BatchContext& context, const posix::Command& caller,
                     const posix::Command& job)
    : step_(step),
      context_(context),
      caller_(caller),
      job_(job),
      uses_jax_(step.tasks > 1 && ProgramScan(caller).imports("jax")) {}

posix::Command StepTasks::with_rank(std::uint32_t rank, const TaskPlace& place) const {
  posix::Command task = caller_;
  const auto put = [&](const char* name, std::uint32_t number) {
    put_variable(task, name, std::to_string(number));
  };
  put("GPL_STEP_TASKS", step_.tasks);
  put("SLURM_PROCID", rank);
  put("SLURM_LOCALID", place.local_rank);
  put("SLURM_NODEID", place.node_in_step);
  put("SLURM_CPUS_PER_TASK", step_.cpus_per_task);
  // The script has exported it on purpose.
  if (posix::value_in(task.environment, "SLURM_NTASKS")) put("SLURM_NTASKS", step_.tasks);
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

std::string StepTasks::remote_line(const posix::Command& task, const TaskPlace& place) const {
  std::vector<EnvironmentVariable> references;
  for (const char* name : {"PATH", "SLURM_SUBMIT_DIR", "SLURM_TMPDIR", "GPL_CACHE_DIR"})
    references.push_back({name, variable_of(job_, name)});
  const auto quoted = [&](std::string_view text) {
    return quoted_with_references(text, references);
  };
  const std::string prelude = "\"$SLURM_TMPDIR/.prelude$$\"";
  const std::string folder = quoted(task.working_folder);
  std::vector<std::string> line = {
      "printf %s",       shell_words({shell_prelude(job_, context_.tasks)}),
      ">" + prelude,     "&& mkdir -p " + folder,
      "&& cd " + folder, "&& exec env"};
  for (const std::string& entry : task.environment)
    if (std::ranges::count(job_.environment, entry) == 0) line.push_back(quoted(entry));
  for (const char* name : {"BASH_ENV", prelude_variable})
    line.push_back(joined({name, prelude}, "="));
  line.push_back(std::string(BatchContext::variable) + "=");
  std::vector<std::string> fields;
  fields.reserve(place.gpus.size());
  for (const std::uint32_t gpu : place.gpus) fields.push_back(std::to_string(gpu + 1));
  for (const char* name : gpu_list_variables)
    if (!fields.empty() && !variable_of(task, name).empty())
      line.push_back(
          joined({name, "=\"$(echo \"$", name, "\" | cut -d, -f", joined(fields, ","), ")\""}, ""));
  for (const std::string& word : task.argv) line.push_back(quoted(word));
  return joined(line, " ");
}

posix::Command StepTasks::command_of(std::uint32_t rank, const TaskPlace& place) const {
  posix::Command task = with_rank(rank, place);
  if (place.node > 0) {
    task.argv = {posix::own_program(), "rsh", std::to_string(place.node), remote_line(task, place)};
    return task;
  }
  for (const char* name : gpu_list_variables) {
    const std::string list = variable_of(task, name);
    const std::vector<std::string_view> all = split(list, ',');
    std::vector<std::string> own;
    for (const std::uint32_t gpu : place.gpus)
      if (gpu < all.size()) own.emplace_back(all[gpu]);
    if (!list.empty() && !own.empty()) put_variable(task, name, joined(own, ","));
  }
  return task;
}

}  // namespace gpl::gang
