// gpl rsh, and what else this program is within a job.
#include <fcntl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>

#include "commands.h"
#include "gpl/attempt/docker_lifeline.h"
#include "gpl/attempt/terminal.h"
#include "gpl/gang/roles.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/process_info.h"
#include "gpl/slurm/runtime/batch_script.h"
#include "gpl/views/json.h"

namespace gpl::cmd {
namespace {

constexpr const char* rsh_help_head =
    R"(From inside a multi-node job, run a command on another of its nodes.

  gpl rsh 1 nvidia-smi
  gpl rsh lab2 'ls checkpoints | wc -l'

Usage: gpl rsh NODE COMMAND...

NODE is a node (machine) number from 0, a machine name, or an address from
$GPL_NODES, the job's comma-separated list of node addresses. As with 'ssh -n',
the arguments are joined with spaces and run by /bin/sh, and standard input is
empty.

Exit code: the command's own; 255 if the node is unreachable; 2 usage error.
)";

/// By the same signal, too.
int end_alike(const char* who, const Result<int>& status, int of_error) {
  if (!status.ok()) {
    complain(who + (": " + status.error().message));
    report_failure(status.error());
    return of_error;
  }
  int wait_status = status.value();  // The macros of macOS need a mutable variable.
  const int code =
      WIFSIGNALED(wait_status) ? 128 + WTERMSIG(wait_status) : WEXITSTATUS(wait_status);
  if (wants_json()) (void)print(to_text({{"schema", 1}, {"exit_status", code}}));
  if (wants_json() || !WIFSIGNALED(wait_status)) return code;
  const rlimit no_core{0, 0};
  ::setrlimit(RLIMIT_CORE, &no_core);
  ::signal(WTERMSIG(wait_status), SIG_DFL);
  ::raise(WTERMSIG(wait_status));
  return code;
}

int run_remote_shell(const std::vector<std::string>& words, bool is_for_launcher) {
  auto host = words.begin();
  // Launchers give it the options of ssh.
  for (; host != words.end() && host->starts_with('-'); ++host)
    if ((*host == "-o" || *host == "-l" || *host == "-p" || *host == "-i") &&
        host + 1 != words.end())
      ++host;
  if (words.end() - host < 2)
    return usage_error("rsh", "missing node or command. Usage: gpl rsh NODE COMMAND...");
  const std::string line = joined({host + 1, words.end()}, " ");
  return end_alike(
      "rsh", gang::be_rsh(*host, is_for_launcher ? slurm::with_script_environment(line) : line),
      255);
}

int remote_shell(Call& call) {
  if (!wants_json()) return run_remote_shell(call.options.rest, false);
  const posix::Fd out(::dup(STDOUT_FILENO));
  if (out.get() < 0) return complain_of(posix::io_error("cannot duplicate standard output"), 255);
  ::dup2(STDERR_FILENO, STDOUT_FILENO);
  const int code = run_remote_shell(call.options.rest, false);
  ::dup2(out.get(), STDOUT_FILENO);
  return code;
}

/// ROWS COLUMNS COMMAND...
int play_terminal(Call& call) {
  const std::vector<std::string>& words = call.options.rest;
  if (words.size() < 3) return exit_usage;
  const TerminalSize size{number_in<std::uint16_t>(words[0]).value_or(0),
                          number_in<std::uint16_t>(words[1]).value_or(0)};
  return end_alike("--tty", attempt::be_terminal(size, {words.begin() + 2, words.end()}),
                   exit_failed);
}

int play_node(Call& call) {
  return call.options.rest.empty()
             ? exit_usage
             : end_alike("node", gang::be_node(call.options.rest, slurm::make_batch_node),
                         exit_failed);
}

/// DIRECTORY OUTPUT ERROR append|truncate TASKS CPUS_PER_TASK GPUS_PER_TASK SCRIPT ARG...
int play_batch_script(Call& call) {
  const std::vector<std::string>& words = call.options.rest;
  if (words.size() < 8) return exit_usage;
  const auto count = [&](std::size_t at) {
    return number_in<std::uint32_t>(words[at]).value_or(1);
  };
  const BatchScript batch{words[0], words[1], words[2], words[3] == "append",
                          count(4), count(5), count(6)};
  return end_alike("batch script", slurm::be_batch_script(batch, {words.begin() + 7, words.end()}),
                   exit_failed);
}

/// DIRECTORY COUNT DOCKER_ARG... COMMAND..., with COUNT arguments from the client to the image
int play_docker_client(Call& call) {
  const std::vector<std::string>& words = call.options.rest;
  const std::size_t count = words.size() > 2 ? number_in<std::size_t>(words[1]).value_or(0) : 0;
  if (count < 2 || count >= words.size() - 2) return exit_usage;
  const auto command = words.begin() + 2 + static_cast<std::ptrdiff_t>(count);
  return end_alike(
      "--image",
      attempt::be_docker_client(words[0], {words.begin() + 2, command}, {command, words.end()}),
      exit_failed);
}

/// LIFELINE UMASK COMMAND...
int play_container_init(Call& call) {
  const std::vector<std::string>& words = call.options.rest;
  if (words.size() < 3) return exit_usage;
  return attempt::be_container_init(words[0], number_in<std::uint32_t>(words[1]).value_or(022),
                                    {words.begin() + 2, words.end()});
}

}  // namespace

std::optional<int> run_for_launcher(std::string_view called, std::vector<std::string> words) {
  called.remove_prefix(called.rfind('/') + 1);
  if (called == "gpl-rsh") return run_remote_shell(words, true);
  if (called == "gpl-task") return end_alike("srun", slurm::be_task_helper(words), exit_failed);
  if ((called == "accelerate" || called == "deepspeed") && gang::is_inside_gang()) {
    const auto be = called == "accelerate" ? gang::be_accelerate : gang::be_deepspeed;
    const Error error = be(std::move(words));
    complain(std::string(called) + ": " + error.message);
    return error.code == Code::not_found ? 127 : exit_failed;
  }
  if (called == "srun" && slurm::is_inside_batch_script())
    return end_alike("srun", slurm::be_srun(words), exit_usage);
  if (called == "gpl-python") {  // that of the launcher
    const std::string python = posix::process_first_argument(::getppid());
    words.insert(words.begin(), python.empty() ? "python3" : python);
  } else if (called != "gpl-rank" || words.empty()) {
    return std::nullopt;
  }
  return end_alike("rank", gang::be_rank(std::move(words)), exit_failed);
}

const Command rsh_command = {.name = "rsh",
                             .summary = "run a command on another node of a multi-node job",
                             .run = remote_shell,
                             .help = rsh_help_head,
                             .takes = Takes::specifier,
                             .place = OptionPlace::before_words};

const Command terminal_command = {.name = "__terminal", .summary = "", .run = play_terminal};
const Command batch_command = {.name = "__batch", .summary = "", .run = play_batch_script};
const Command docker_command = {.name = "__docker", .summary = "", .run = play_docker_client};
const Command container_init_command = {
    .name = "__init", .summary = "", .run = play_container_init};
const Command node_command = {.name = "__node", .summary = "", .run = play_node};

}  // namespace gpl::cmd
