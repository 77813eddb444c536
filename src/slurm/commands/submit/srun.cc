// srun outside a job. It submits a batch script whose only command is the job's own srun.
#include <poll.h>
#include <unistd.h>

#include <csignal>
#include <utility>

#include "gpl/client/peer_run.h"
#include "gpl/core/command_line.h"
#include "gpl/core/text.h"
#include "slurm/commands/commands.h"
#include "slurm/commands/common.h"
#include "slurm/commands/submit/job_submission.h"

namespace gpl::slurm_commands {
namespace {

constexpr std::string_view srun_help =
    R"(Usage: srun [OPTIONS] COMMAND [ARG...]

Run tasks on a gpl cluster and stream their output. Ctrl-C cancels them.

  -c, --cpus-per-task=N   CPUs for each task
  -D, --chdir=DIR         run in DIR instead of the current directory
      --export=LIST       ALL (the default), NONE, NAME or NAME=VALUE
      --gres=gpu:N        GPUs on each node
  -i, --input=none        do not pass stdin to the tasks
  -J, --job-name=NAME     name the job
  -K, --kill-on-bad-exit  stop all tasks when one fails
  -l, --label             start each line with the task's number
      --mem=SIZE          memory on each node
  -N, --nodes=N           number of nodes
  -n, --ntasks=N          number of tasks
  -o, --output=FILE       write the output to FILE
      --pty               run one task in a terminal
  -Q, --quiet             print only errors
  -t, --time=TIME         time limit, as in 90 or 1:30:00

See gpl-slurm(1) for this command, and gpl-sbatch(7) for the other options.
)";

/// Removes the options that concern the step and not the allocation, and returns the step's
/// command.
std::string take_step_command(std::vector<slurm::Option>& options) {
  constexpr std::string_view names =
      "accel-bind disable-status gpu_bind mem_bind multi-prog quit-on-interrupt resv-ports "
      "slurmd-debug whole "
      "cpu-bind cpu_bind distribution error exact gpu-bind input kill-on-bad-exit label mpi "
      "open-mode output overlap "
      "preserve-env unbuffered wait";
  std::vector<std::string> words = {"srun"};
  if (last_value(options, "overcommit")) words.emplace_back("--overcommit");
  for (const std::string_view name : split(names, ' '))
    if (const std::optional<std::string> value = take_option(options, name))
      words.push_back("--" + std::string(name) + (value->empty() ? "" : "=" + *value));
  return shell_words(words);
}

/// Invalid values are reported when the whole job is translated.
bool uses_several_nodes(const std::vector<slurm::Option>& options) {
  slurm::InPlaceJob layout{.command = {"srun"}, .directory = "/"};
  for (const char* name : {"nodelist", "nodes", "ntasks", "ntasks-per-node"})
    if (const auto value = last_value(options, name)) layout.options.push_back({name, *value});
  std::string faulty;
  const Result<jobspec::JobRequest> request = jobspec::read_in_place_request(layout, faulty);
  return request.ok() && is_gang(request.value().job);
}

/// A job on several nodes has no standard input, so data on it must not be dropped silently.
Status check_no_input_is_lost() {
  constexpr int timeout_ms = 200;
  if (::isatty(STDIN_FILENO) != 0) return success();
  const std::string limit =
      "gpl cannot pass stdin to a job on several nodes. Use --input=FILE or --input=none";
  pollfd input{STDIN_FILENO, POLLIN, 0};
  if (::poll(&input, 1, timeout_ms) <= 0)
    report("srun: warning", limit);
  else if (char byte = 0; ::read(STDIN_FILENO, &byte, 1) > 0)
    return Error{Code::unsupported, limit};
  return success();
}

/// Sets the script, and connects the job to this process's streams.
Status make_step_script(slurm::InPlaceJob& job) {
  const bool has_terminal = take_option(job.options, "pty") && ::isatty(STDIN_FILENO) != 0;
  const bool spans_nodes = uses_several_nodes(job.options);
  const std::string input = last_value(job.options, "input").value_or("all");
  const bool reads_stdin = input == "all" || number_in<std::uint32_t>(input);
  if (has_terminal && spans_nodes)
    return Error{Code::unsupported, "gpl does not support --pty with several nodes. Use -N 1"};
  // The batch runner replaces stdout and stderr with pipes, but stdin is still the terminal.
  job.script = "#!/usr/bin/env bash\nexec " + take_step_command(job.options) +
               (has_terminal ? R"( --ntasks=1 -- "$@" >&0 2>&0)" : R"( -- "$@")") + "\n";
  job.options.insert(job.options.end(),
                     {{"output", "/dev/stdout"}, {"error", "/dev/stderr"}, {"no-requeue", ""}});
  if (spans_nodes) return reads_stdin ? check_no_input_is_lost() : success();
  if (has_terminal || reads_stdin) job.flags.values[has_terminal ? "tty" : "stdin"] = {};
  return success();
}

int attend_step(client::Session& session, client::Submission& submission,
                const client::Voice& voice) {
  ::signal(SIGPIPE, SIG_IGN);
  client::Attachment attachment;
  attachment.spec = submission.job().spec;
  attachment.targets.out = STDOUT_FILENO;
  attachment.on_terminal = ::isatty(STDERR_FILENO) != 0;
  attachment.cancels_on_interrupt = true;
  const auto ran = client::run_on_peer(session, submission, attachment, voice);
  if (!ran.ok()) return fail("srun", ran.error().message);
  const client::RunReport& result = ran.value();
  // Unlike `gpl run`, srun does not leave its job behind when the terminal closes.
  if (!result.outcome && result.exit_status == 128 + SIGHUP)
    session.insist(wire::WithdrawJob{submission.question(true).request});
  if (result.interrupted || !result.outcome) return result.exit_status;
  const Outcome& outcome = *result.outcome;
  if (std::holds_alternative<Cancelled>(outcome) || std::holds_alternative<TimedOut>(outcome))
    return 128 + SIGTERM;
  return result.failed_to_start() || std::holds_alternative<Lost>(outcome) ? 1 : result.exit_status;
}

}  // namespace

int run_srun(const std::vector<std::string>& arguments) {
  Result<slurm::Arguments> parsed = slurm::parse_arguments(slurm::Program::srun, arguments);
  if (!parsed.ok()) return fail("srun", parsed.error().message, exit_bad_option);
  slurm::Arguments& given = parsed.value();
  if (const auto code = print_information(given.options, srun_help)) return *code;
  if (take_option(given.options, "jobid"))
    return fail("srun", "--jobid works only inside a job. Use 'gpl exec JOB COMMAND'");
  for (const char* name : {"array", "parsable", "wrap"})
    if (take_option(given.options, name))
      return fail("srun", std::string("--") + name + " is an option of sbatch", exit_bad_option);
  if (given.rest.empty()) {
    report("srun: fatal", "No command given to execute.");
    return 1;
  }
  slurm::InPlaceJob job;
  job.options = options_from_variables(slurm::Program::srun);
  job.options.insert(job.options.begin(), {"job-name", std::string(base_name(given.rest.front()))});
  override_options(job.options, given.options);
  job.command = std::move(given.rest);
  job.command.insert(job.command.begin(), "srun");
  if (Status made = make_step_script(job); !made.ok()) return fail("srun", made.error().message);
  const bool passes_stdin = job.flags.has("stdin");
  const auto attend = [&](client::Session& session, client::Submission& submission,
                          const client::Voice& voice) {
    // The tasks may have been too many for one machine.
    if (passes_stdin && is_gang(submission.job()))
      if (Status checked = check_no_input_is_lost(); !checked.ok())
        return fail("srun", checked.error().message);
    return attend_step(session, submission, voice);
  };
  return submit_in_place("srun", std::move(job), attend);
}

}  // namespace gpl::slurm_commands
