#include "gpl/slurm/runtime/batch_script.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>

#include "gpl/core/text.h"
#include "gpl/gang/roles.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/process_info.h"
#include "gpl/posix/this_process.h"
#include "slurm/runtime/batch_context.h"
#include "slurm/runtime/batch_node.h"
#include "slurm/runtime/job_variables.h"
#include "slurm/runtime/mpi_step.h"
#include "slurm/runtime/output_files.h"
#include "slurm/runtime/shell_variables.h"

namespace gpl::slurm {
namespace {

/// mpirun would otherwise start a rank for each CPU of the machine. A gang has its own settings,
/// which give all nodes the same number of ranks.
Status offer_slots_to_mpi(const BatchContext& context, posix::Command& command) {
  const std::size_t nodes = batch_nodes(command).size();
  if (gang::is_inside_gang() ? context.tasks % nodes == 0
                             : context.tasks == 1 && !is_in_place(command))
    return success();
  auto settings =
      write_mpi_hosts(context.folder + "/", spread_tasks(context.tasks, nodes), command);
  if (!settings.ok()) return settings.error();
  settings.value().insert(settings.value().end(), {{"OMPI_MCA_hwloc_base_binding_policy", "none"},
                                                   {"OMPI_ALLOW_RUN_AS_ROOT", "1"},
                                                   {"OMPI_ALLOW_RUN_AS_ROOT_CONFIRM", "1"}});
  const std::string temp = variable_of(command, "TMPDIR");
  for (const auto& [name, value] : settings.value())
    if (const auto old = posix::value_in(command.environment, name); !old || old->starts_with(temp))
      put_variable(command, name, value);
  return success();
}

/// Makes the script's shell run `code` first.
Status install_prelude(const BatchContext& context, const std::string& code,
                       posix::Command& command) {
  // /etc/profile resets the PATH of a login shell. gang::Child shells keep what the script has
  // chosen.
  const std::string keep_path = "case $PPID:$PATH in *" + shell_words({context.folder}) + "*) ;; " +
                                std::to_string(context.runner) +
                                ":*) PATH=" + shell_words({variable_of(command, "PATH")}) +
                                ":$PATH ;; esac\n";
  const std::string path = context.folder + "/prelude";
  for (const char* name : {"BASH_ENV", prelude_variable}) put_variable(command, name, path);
  return posix::replace_file_at(AT_FDCWD, path, keep_path + code);
}

/// A job in place exports its variables, so only a login shell needs a prelude. The caller's own
/// BASH_ENV, which module systems set, stays in effect.
Status add_interpreter(const BatchContext& context, std::vector<std::string> interpreter,
                       posix::Command& command) {
  const bool is_login = std::ranges::any_of(interpreter, [](const std::string& word) {
    return word.starts_with('-') && word.find('l') != std::string::npos;
  });
  if (is_in_place(command) && !is_login) {
    command.argv.insert(command.argv.begin(), interpreter.begin(), interpreter.end());
    return success();
  }
  start_with_prelude(std::move(interpreter), command.argv);
  if (!is_in_place(command))
    return install_prelude(context, shell_prelude(command, context.tasks), command);
  return install_prelude(
      context,
      "unset GPL_PRELUDE; BASH_ENV=" + shell_words({variable_of(command, "BASH_ENV")}) +
          R"(; if [ -r "${BASH:+$BASH_ENV}" ]; then . "$BASH_ENV"; fi)",
      command);
}

/// Fills the context's folder, and adds the job-wide variables to the command.
Status prepare_batch(const BatchContext& context, const BatchScript& batch,
                     posix::Command& command) {
  const std::string& folder = context.folder;
  if (Status linked = link_batch_commands(folder, command); !linked.ok()) return linked;
  // srun needs the initial environment. It can hold secrets, so a file is the last resort.
  if (const auto own = posix::process_environment(::getpid());
      !own.ok() && own.error().code == Code::unsupported) {
    const std::string entries = joined(command.environment, std::string_view("\0", 1));
    if (Status written = posix::replace_file_at(AT_FDCWD, folder + "/environment", entries);
        !written.ok())
      return written;
  }
  if (!gang::is_inside_gang())
    if (Status named = prepare_single_node(folder, command); !named.ok()) return named;
  const std::vector<std::string> nodes = batch_nodes(command);
  put_variable(command, "PATH", folder + ":" + variable_of(command, "PATH"));
  put_variable(command, BatchContext::variable, context.to_text());
  put_variable(command, "SLURM_JOB_NUM_NODES", std::to_string(nodes.size()));
  put_variable(command, "SLURM_NNODES", std::to_string(nodes.size()));
  if (is_in_place(command)) {
    export_job_variables(command, batch);
  } else {
    put_variable(command, "SLURM_JOB_NODELIST", joined(nodes, ","));
    put_variable(command, "SLURM_NTASKS_PER_NODE",
                 std::to_string(spread_tasks(context.tasks, nodes.size()).front()));
  }
  return offer_slots_to_mpi(context, command);
}

/// The job's copy may lack a directory that is empty or ignored in the original.
Status enter_directory(const std::string& directory) {
  if (directory.empty()) return success();
  if (!directory.starts_with('/')) (void)posix::make_folders(directory, 0777);
  if (::chdir(directory.c_str()) == 0) return success();
  return posix::io_error("--chdir: cannot enter " + directory + " on the job's machine");
}

}  // namespace

Result<int> be_batch_script(const BatchScript& batch, std::vector<std::string> words) {
  std::vector<std::string> interpreter = interpreter_of(words.front());
  if (interpreter.empty()) interpreter = {"bash"};
  if (Status entered = enter_directory(batch.directory); !entered.ok()) return entered.error();
  posix::Command command = posix::command_here(std::move(words));
  BatchContext context{static_cast<std::uint32_t>(::getpid()), batch.tasks, batch.cpus_per_task,
                       batch.gpus_per_task, variable_of(command, "SLURM_TMPDIR") + "/.batchXXXXXX"};
  if (::mkdtemp(context.folder.data()) == nullptr)
    return posix::io_error("cannot create " + context.folder);
  if (Status prepared = prepare_batch(context, batch, command); !prepared.ok())
    return prepared.error();
  if (Status added = add_interpreter(context, std::move(interpreter), command); !added.ok())
    return added.error();
  BatchSignals signals(command, context.folder);
  return run_with_output_files(command, batch, signals);
}

}  // namespace gpl::slurm
