#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <utility>

#include "commands.h"
#include "gpl/client/exec_run.h"
#include "gpl/client/local_terminal.h"
#include "gpl/views/json.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow exec_rows[] = {
    {"stdin", Kind::flag, "",
     "Options:", "forward standard input to the command (-i). By default its input is empty", 'i'},
    {"tty", Kind::flag, "", "Options:", "allocate a terminal (-t), as for bash, htop or gdb", 't'},
    {"everyone", Kind::flag, "", "Options:", "make 'last' include other users' jobs"},
    local_row,
    peers_row,
};

constexpr const char* exec_help_head =
    R"(Run a command inside a running job, with its directory, environment and GPUs.

  gpl exec 12 nvidia-smi
  gpl exec -t 12 bash               open a shell in job 12
  gpl exec last -- sh -c 'tail -n 3 *.log'

Usage: gpl exec [OPTIONS] JOB[.N] [--] COMMAND [ARG...]

JOB is a job number, a job name or 'last' (your newest job). JOB.N selects task
N of an array, or node N (from 0) of a multi-node job. The command is terminated
when the job ends. Options must come before JOB.
)";
constexpr const char* exec_help_tail =
    R"(
Exit code: the command's own, or 128+N if signal N killed it; 125 gpl failed;
126 not executable; 127 not found; 2 usage error.
)";

/// The job, and the command, which is nobody's to take apart: a -- in front of either is left out.
std::vector<std::string> exec_words(std::vector<std::string> words) {
  for (const std::size_t at : {std::size_t{0}, std::size_t{1}})
    if (at < words.size() && words[at] == "--")
      words.erase(words.begin() + static_cast<std::ptrdiff_t>(at));
  return words;
}

std::string exec_fault(const ParsedOptions& options) {
  const std::vector<std::string> words = exec_words(options.rest);
  if (words.empty())
    return "missing JOB and COMMAND, as in 'gpl exec 12 -- COMMAND'. Run 'gpl status' to list jobs";
  return words.size() > 1 ? ""
                          : "missing command. Use 'gpl exec " + shell_words(words) + " -- COMMAND'";
}

std::optional<wire::ExecReading> reading_of(const ParsedOptions& options) {
  if (options.has("tty")) {
    const char* type = std::getenv("TERM");
    return wire::ExecReading{client::terminal_size(STDIN_FILENO), type != nullptr ? type : "xterm"};
  }
  if (options.has("stdin")) return wire::ExecReading{};
  return std::nullopt;
}

int exec(Call& call) {
  ::signal(SIGPIPE, SIG_IGN);
  const std::vector<std::string> words = exec_words(call.options.rest);
  client::JobScope scope;
  scope.everyone = call.options.has("everyone");
  scope.details = true;
  Result<client::ChosenJob> job = client::choose_job(*call.session, words.front(), scope);
  if (!job.ok()) return complain_of(job.error(), exit_failed);
  call.session->set_job(job.value().job.id);
  // The peer assumes task 0, which an array need not have.
  if (const auto& description = job.value().job.description;
      !job.value().tasks && description && tasks_of(description->shape).first != TaskId{})
    job.value().tasks = tasks_of(description->shape);
  client::OutputTargets targets;
  if (wants_json()) targets.out = STDERR_FILENO;
  targets.out_closed = !wants_json() && (call.closed_stdio >> STDOUT_FILENO & 1U) != 0;
  Result<int> code = client::exec_in_task(
      *call.session,
      {job.value().job.id,
       job.value().tasks ? std::optional(job.value().tasks->first) : std::nullopt,
       {words.begin() + 1, words.end()},
       reading_of(call.options)},
      targets, call.voice);
  if (!code.ok()) return complain_of(code.error(), exit_failed);
  if (wants_json()) (void)print(to_text({{"schema", 1}, {"exit_status", code.value()}}));
  return code.value();
}

}  // namespace

const Command exec_command = {.name = "exec",
                              .summary = "run a command inside a running job",
                              .run = exec,
                              .options = exec_rows,
                              .help = exec_help_head,
                              .more_help = exec_help_tail,
                              .takes = Takes::job_and_command,
                              .needs = Needs::cluster,
                              .place = OptionPlace::before_words,
                              .fault = exec_fault};

}  // namespace gpl::cmd
