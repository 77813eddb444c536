#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>

#include "gpl/core/text.h"
#include "gpl/gang/own_host_name.h"
#include "gpl/posix/error.h"
#include "gpl/slurm/runtime/batch_script.h"
#include "slurm/runtime/batch_context.h"
#include "slurm/runtime/job_variables.h"
#include "slurm/runtime/mpi_step.h"
#include "slurm/runtime/shell_variables.h"
#include "slurm/runtime/step.h"
#include "slurm/runtime/step_runner.h"
#include "slurm/runtime/step_task.h"

namespace gpl::slurm {
namespace {

JobResources resources_in(const posix::Command& job) {
  const auto number = [&](const char* name, std::uint32_t otherwise) {
    return number_in<std::uint32_t>(variable_of(job, name)).value_or(otherwise);
  };
  JobResources resources{static_cast<std::uint32_t>(batch_nodes(job).size()),
                         number("SLURM_CPUS_ON_NODE", 1), number("SLURM_GPUS_ON_NODE", 0)};
  const std::string host = gang::own_host_name();
  for (const std::string& list :
       {variable_of(job, "GPL_NODES"), variable_of(job, node_aliases_variable),
        variable_of(job, "GPL_PEER"), host, host.substr(0, host.find('.')),
        std::string("localhost")}) {
    std::uint32_t position = 0;
    for (const std::string_view name : split(list, ','))
      resources.node_numbers.emplace(name, position++ % resources.nodes);
  }
  return resources;
}

/// Applies --export. The variables that describe the job and its machine always stay.
void keep_exported(const std::set<std::string>& names, posix::Command& task) {
  const std::vector<std::string_view> prefixes = split(
      "SLURM GPL_ PATH= TMPDIR= BASH_ENV= ZE_AFFINITY_MASK= CUDA_DEVICE_ORDER= OMPI_ PRTE_ HYDRA_ "
      "I_MPI_HYDRA_ MASTER_ DRI_PRIME= MESA_VK_DEVICE_SELECT_",
      ' ');
  std::erase_if(task.environment, [&](const std::string& entry) {
    const std::string name = entry.substr(0, entry.find('='));
    return !names.contains(name) && !name.ends_with("_VISIBLE_DEVICES") &&
           !name.ends_with("_SOCKET_IFNAME") &&
           std::ranges::none_of(prefixes, [&](auto prefix) { return entry.starts_with(prefix); });
  });
}

Result<int> run_srun_step(const std::vector<std::string>& arguments) {
  const std::optional<BatchContext> inherited = BatchContext::inherited();
  if (!inherited) return Error{Code::invalid, "steps can be started only on the job's first node"};
  const BatchContext& context = *inherited;
  const Result<posix::Command> job = context.initial_environment();
  if (!job.ok()) return job.error();
  const JobResources resources = resources_in(job.value());
  Result<Step> parsed = parse_step(arguments, context, resources, posix::command_here({}));
  if (!parsed.ok()) return parsed.error();
  Step& step = parsed.value();
  if (!step.directory.empty() && ::chdir(step.directory.c_str()) != 0)
    return posix::io_error("--chdir: cannot enter " + printable(step.directory));
  posix::Command caller = posix::command_here(step.command);
  if (!step.directory.empty()) put_variable(caller, "PWD", caller.working_folder);
  if (step.exported) keep_exported(*step.exported, caller);
  for (const auto& [name, value] : step.variables) put_variable(caller, name, value);
  // The enclosing step holds the resources.
  step.overlaps = step.overlaps || !variable_of(caller, "GPL_STEP_TASKS").empty();
  // Slurm also looks in the current directory.
  if (posix::find_program(caller).failure.errno_value == ENOENT &&
      ::access(caller.argv.front().c_str(), X_OK) == 0)
    caller.argv.front().insert(0, "./");
  const std::vector<std::string> interpreter = interpreter_of(posix::find_program(caller).path);
  // Some interpreters accept a CR after an option.
  if (!interpreter.empty() && interpreter.back().ends_with('\r') &&
      !interpreter.back().starts_with('-'))
    return Error{
        Code::invalid,
        printable(caller.argv.front()) +
            " has Windows (CRLF) line ends, which break its #! line. Save it with LF line ends"};
  const Result<std::vector<TaskPlace>> places = reserve_step(step, context, resources);
  if (!places.ok()) return places.error();
  const Result<std::uint32_t> number = next_step_number(context);
  if (!number.ok()) return number.error();
  step.number = number.value();
  // The name of a single node is chosen after the job has started.
  const std::vector<std::string> nodes = batch_nodes(resources.nodes > 1 ? job.value() : caller);
  if (is_in_place(caller)) export_step_variables(caller, step, places.value(), nodes);
  if (step.tasks > 1 && (step.mpi == StepMpi::requested || is_mpi_program(caller)))
    return run_under_mpirun(step, context, places.value(), std::move(caller));
  if (step.tasks == 1 && is_in_place(caller)) allow_mpi_singleton(step, caller);
  load_prelude_in_task(interpreter, caller);
  return run_step(step, StepTasks(step, places.value(), context, caller, job.value()),
                  places.value());
}

}  // namespace

Result<int> be_srun(const std::vector<std::string>& arguments) {
  Result<int> status = run_srun_step(arguments);
  if (status.ok() || !is_in_place(posix::command_here({}))) return status;
  std::fprintf(stderr, "srun: error: %s\n", printable(status.error().message).c_str());
  return W_EXITCODE(1, 0);
}

}  // namespace gpl::slurm
