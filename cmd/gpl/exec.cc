#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <utility>

#include "commands.h"
#include "gpl/client/exec_run.h"
#include "gpl/client/local_terminal.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow exec_rows[] = {
    {"stdin", Kind::flag, "", "Options:", "pass standard input on (-i); else it reads end of file",
     'i'},
    {"tty", Kind::flag, "", "Options:", "give it a terminal, for bash, htop, gdb (-t)", 't'},
    {"everyone", Kind::flag, "", "Options:", "last means the newest job of anyone"},
    peers_row,
};

constexpr const char* exec_help_head =
    R"(Run a command inside a job that runs: in its folder, with its environment and devices.

  gpl exec 12 nvidia-smi
  gpl exec -t 12 bash
  gpl exec last -- sh -c 'tail -n 3 *.log'

Usage: gpl exec [OPTIONS] JOB[.TASK] [--] COMMAND [ARG...]

JOB is a number, a name or last. The command ends with the job.
)";
constexpr const char* exec_help_tail =
    R"(
Exit: the command's own code; 128+N when signal N ended it; 125 gpl itself failed, 126 not
executable, 127 not found; 2 usage.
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
  if (words.empty()) return "in which job? gpl exec 12 -- COMMAND; gpl status lists them";
  return words.size() > 1 ? "" : "no command: gpl exec " + shell_words(words) + " -- COMMAND";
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
  Result<client::ChosenJob> job = client::choose_job(*call.session, words.front(), scope);
  if (!job.ok()) return complain_of(job.error(), exit_failed);
  call.session->set_job(job.value().job.id);
  client::OutputTargets targets;
  targets.out_closed = (call.closed_stdio >> STDOUT_FILENO & 1U) != 0;
  Result<int> code = client::exec_in_task(
      *call.session,
      {job.value().job.id,
       job.value().tasks ? std::optional(job.value().tasks->first) : std::nullopt,
       {words.begin() + 1, words.end()},
       reading_of(call.options)},
      targets, call.voice);
  return code.ok() ? code.value() : complain_of(code.error(), exit_failed);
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
