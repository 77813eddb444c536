#include "slurm/runtime/mpi_step.h"

#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <map>
#include <set>

#include "gpl/core/text.h"
#include "gpl/gang/process_watch.h"
#include "gpl/gang/program_scan.h"
#include "gpl/posix/descendants.h"
#include "gpl/posix/file.h"
#include "slurm/runtime/batch_signals.h"
#include "slurm/runtime/exec_command.h"
#include "slurm/runtime/output_files.h"

namespace gpl::slurm {
namespace {

/// Shell code that derives a task's Slurm variables from its MPI rank, and runs its arguments.
std::string mpi_rank_wrapper(const std::vector<TaskPlace>& places) {
  std::string code =
      "export SLURM_TASK_PID=$$ SLURM_PROCID=${OMPI_COMM_WORLD_RANK-$PMI_RANK} "
      "SLURM_LOCALID=${OMPI_COMM_WORLD_LOCAL_RANK-$MPI_LOCALRANKID}; case ${GPL_NODE_RANK-0} in ";
  for (const TaskPlace& place : places)
    if (place.local_rank == 0)
      code += joined({std::to_string(place.node),
                      ") export SLURM_NODEID=", std::to_string(place.node_in_step), " ;; "},
                     "");
  return code + "esac; exec \"$@\"";
}

/// Shell code that runs the --multi-prog command of its MPI rank.
std::string program_by_mpi_rank(const Step& step) {
  std::map<std::string, std::vector<std::string>> ranks;
  for (std::size_t rank = 0; rank < step.programs.size(); ++rank)
    ranks[shell_words(step.programs[rank])].push_back(std::to_string(rank));
  std::string code = "PATH=$PATH:.; case ${OMPI_COMM_WORLD_RANK-$PMI_RANK} in ";
  for (const auto& [line, list] : ranks)
    code += joined({joined(list, "|"), ") exec ", line, " ;; "}, "");
  return code + "*) echo 'srun: mpirun has set no rank' >&2; exit 1 ;; esac";
}

/// Returns the first word of the shell code that names a program linked with MPI, or "".
std::string mpi_program_in(const gang::ProgramScan& scan, posix::Command task) {
  constexpr std::size_t max_words = 500;
  // ldd would take longer than the rest of the step. A program names its libraries near its start.
  constexpr std::size_t max_head_bytes = std::size_t{1} << 20U;
  std::string code = scan.shell_code();
  std::ranges::replace(code, '\n', ' ');
  std::set<std::string_view> seen;
  for (const std::string_view word : split(code, ' ')) {
    if (word.empty() || word.starts_with('-') || !seen.insert(word).second) continue;
    if (seen.size() > max_words) break;
    task.argv = {std::string(word)};
    const posix::Program program = posix::find_program(task);
    if (program.failure.errno_value != 0) continue;
    const posix::Fd file(::open(program.path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
    const std::string head = posix::read_bytes(file.get(), max_head_bytes).value_or("");
    // A library's name continues, unlike this string in gpl itself.
    constexpr std::string_view stem = "libmpi";
    if (const std::size_t at = head.find(stem); at != head.npos && head[at + stem.size()] != '\0')
      return std::string(word);
  }
  return "";
}

}  // namespace

bool is_mpi_program(const posix::Command& command) {
  if (gang::ProgramScan(command).imports("mpi4py")) return true;
  const posix::Program program = posix::find_program(command);
  if (program.failure.errno_value != 0) return false;
  posix::ToolRun ldd({{"ldd", program.path}, command.environment, command.working_folder});
  return ldd.failure() == 0 && ldd.wait_for_status() == 0 &&
         ldd.out().find("libmpi") != std::string::npos;
}

std::string separate_tasks_warning(pid_t pid) {
  const std::string name = posix::process_name(pid);
  if (gang::is_mpi_singleton(pid))
    return "srun: warning: " + name +
           " has loaded MPI, but each task is rank 0 of its own world. Pass --mpi=pmix to srun to "
           "join them, or --mpi=none if they are independent";
  if (!gang::is_lone_jax_rank(pid)) return "";
  return "srun: warning: " + name +
         " has loaded JAX without the variables that connect its tasks. Add 'import jax' to the "
         "script that srun starts, or pass --mpi=none to srun if they are independent";
}

void allow_mpi_singleton(const Step& step, posix::Command& task) {
  // With this variable, Open MPI 4 insists on Slurm's PMI server. Only it has the program orted.
  const bool has_open_mpi =
      posix::find_program({{"orted"}, task.environment, task.working_folder}).failure.errno_value ==
      0;
  const gang::ProgramScan scan(task);
  const auto is_imported = [&](std::string_view name) { return scan.imports(std::string(name)); };
  const bool may_load_mpi =
      has_open_mpi && !scan.mentions("SLURM_STEP_ID") &&
      std::ranges::any_of(
          split("deepspeed dolfin dolfinx h5py horovod lammps netCDF4 petsc4py", ' '), is_imported);
  if (step.mpi == StepMpi::requested || may_load_mpi || scan.imports("mpi4py") ||
      !mpi_program_in(scan, task).empty() || (has_open_mpi && is_mpi_program(task)))
    std::erase(task.environment, "SLURM_STEP_ID=" + std::to_string(step.number));
}

Result<std::vector<EnvironmentVariable>> write_mpi_hosts(const std::string& prefix,
                                                         const std::vector<std::uint32_t>& slots,
                                                         const posix::Command& job) {
  const std::string list = variable_of(job, "GPL_NODES");
  const auto hosts = split(list.empty() ? std::string_view("localhost") : list, ',');
  for (const auto& [name, between] :
       {std::pair("hostfile", " slots="), std::pair("machinefile", ":")}) {
    std::string text;
    for (std::size_t node = 0; node < slots.size() && node < hosts.size(); ++node)
      if (slots[node] > 0)
        text.append(hosts[node]).append(between).append(std::to_string(slots[node])).append("\n");
    if (Status written = posix::replace_file_at(AT_FDCWD, prefix + name, text); !written.ok())
      return written.error();
  }
  return std::vector<EnvironmentVariable>{
      {"OMPI_MCA_orte_default_hostfile", prefix + "hostfile"},
      {"PRTE_MCA_prte_default_hostfile", prefix + "hostfile"},
      {"HYDRA_HOST_FILE", prefix + "machinefile"},
      {"I_MPI_HYDRA_HOST_FILE", prefix + "machinefile"},
      {"I_MPI_PERHOST", std::to_string(std::ranges::max(slots))}};
}

Result<int> run_under_mpirun(const Step& step, const BatchContext& context,
                             const std::vector<TaskPlace>& places, posix::Command command) {
  std::vector<std::string>& words = command.argv;
  if (!step.programs.empty()) words = {"/bin/sh", "-c", program_by_mpi_rank(step)};
  if (is_in_place(command))
    words.insert(words.begin(), {"/bin/sh", "-c", mpi_rank_wrapper(places), "srun"});
  words.insert(words.begin(), {"mpirun", "-n", std::to_string(step.tasks)});
  if (posix::find_program(command).failure.errno_value != 0)
    return Error{Code::not_found, "gpl starts MPI programs with mpirun, which is not on the PATH"};
  std::vector<std::uint32_t> slots;
  for (const TaskPlace& place : places) {
    if (slots.size() <= place.node) slots.resize(place.node + 1);
    ++slots[place.node];
  }
  const auto settings =
      write_mpi_hosts(context.folder + "/" + std::to_string(step.number), slots, command);
  if (!settings.ok()) return settings.error();
  for (const auto& [name, value] : settings.value()) put_variable(command, name, value);
  for (const char* name : {"OMPI_ALLOW_RUN_AS_ROOT", "OMPI_ALLOW_RUN_AS_ROOT_CONFIRM"})
    if (variable_of(command, name).empty()) put_variable(command, name, "1");
  if (Status redirected = redirect_to_task_files(step, TaskPlace()); !redirected.ok())
    return redirected.error();
  // Open MPI and MPICH both read this variable.
  if (step.time_limit != Duration{})
    put_variable(command, "MPIEXEC_TIMEOUT", std::to_string(step.time_limit.count_ms / 1000));
  mark_as_task(::getpid());
  return W_EXITCODE(exec_command(command), 0);
}

}  // namespace gpl::slurm
