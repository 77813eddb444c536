#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <utility>

#include "gpl/cli/output.h"
#include "gpl/client/job_words.h"
#include "gpl/client/submission.h"
#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/probe/machine.h"
#include "gpl/slurm/syntax/batch_directives.h"
#include "slurm/commands/commands.h"
#include "slurm/commands/common.h"
#include "slurm/commands/submit/job_submission.h"
#include "slurm/commands/submit/start_check.h"

namespace gpl::slurm_commands {
namespace {

/// Exit code 1 would suggest that the job has ended.
constexpr int exit_outcome_unknown = 125;

constexpr std::string_view sbatch_help =
    R"(Usage: sbatch [OPTIONS] [SCRIPT [ARG...]]

Queue a batch script on a gpl cluster. Without SCRIPT, read it from stdin.

  -a, --array=LIST[%N]      run one task for each index, N at a time
  -c, --cpus-per-task=N     CPUs for each task
  -D, --chdir=DIR           run in DIR instead of the current directory
  -d, --dependency=TYPE:ID  wait for other jobs, as in afterok:12
  -e, --error=FILE          write stderr to a separate file
      --export=LIST         ALL (the default), NONE, NAME or NAME=VALUE
      --gres=gpu:N          GPUs on each node
  -H, --hold                do not start before 'scontrol release'
  -J, --job-name=NAME       name the job
      --mem=SIZE            memory on each node
  -N, --nodes=N             number of nodes
  -n, --ntasks=N            number of tasks that srun starts
  -o, --output=FILE         output file (default: slurm-%j.out)
      --parsable            print only the job ID
  -Q, --quiet               print only errors
      --test-only           check the job without submitting it
  -t, --time=TIME           time limit, as in 90 or 1:30:00
  -W, --wait                wait for the job, and return its exit code
      --wrap=COMMAND        run COMMAND with sh, instead of a script

See gpl-slurm(1) for this command, and gpl-sbatch(7) for the other options.
)";

Result<std::string> read_submitted_script(const std::string& path) {
  constexpr std::size_t max_bytes = std::size_t{4} << 20U;
  // /dev/stdin cannot be opened if it is a socket or belongs to another user.
  const posix::Fd file(path == "/dev/stdin"
                           ? ::dup(STDIN_FILENO)
                           : ::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NOCTTY));
  if (!file.valid()) return Error{Code::io, "Unable to open file " + path};
  std::optional<std::string> text = posix::read_bytes(file.get(), max_bytes);
  if (!text) return posix::io_error("Unable to read file " + path);
  const auto refused = [](const std::string& why) {
    return Error{Code::invalid, "Batch script " + why};
  };
  if (trimmed(*text).empty()) return refused("is empty!");
  if (text->size() == max_bytes)
    return refused("must be smaller than " + format_memory_size(max_bytes));
  if (!text->starts_with("#!")) return refused("must start with a line such as #!/bin/bash");
  if (text->find('\0') != std::string::npos) return refused("contains a NUL byte");
  if (text->find("\r\n") != std::string::npos)
    return refused("contains DOS line breaks. Save it with LF line ends");
  return *std::move(text);
}

Result<slurm::InPlaceJob> job_of_script(slurm::Arguments& given) {
  slurm::InPlaceJob job;
  if (const std::optional<std::string> wrapped = take_option(given.options, "wrap")) {
    if (!given.rest.empty())
      return Error{Code::invalid, "Script arguments not permitted with --wrap option"};
    job.command = {"wrap"};
    job.script = "#!/bin/sh\n" + *wrapped + "\n";
    return job;
  }
  auto script = read_submitted_script(given.rest.empty() ? "/dev/stdin" : given.rest.front());
  if (!script.ok()) return script.error();
  job.command = given.rest.empty() ? std::vector<std::string>{"sbatch"} : given.rest;
  job.script = std::move(script).value();
  return job;
}

int waited_exit_code(const Outcome& outcome) {
  return std::holds_alternative<Exited>(outcome) ? gpl::exit_status(outcome) : 1;
}

/// Returns the highest exit code of the job's tasks.
Result<int> wait_for_batch_job(client::Session& session, JobId id) {
  client::ChosenJob chosen;
  chosen.job.id = id;
  // The enclosing job may itself hold the GPUs that this one needs.
  const client::Voice voice(false);
  std::optional<client::QueueWatch> queue;
  if (client::enclosing_job() != JobId{}) queue.emplace(session, id, false, voice);
  const auto ends = client::wait_for(session, {chosen}, std::nullopt);
  if (!ends.ok()) return ends.error();
  const Outcome& outcome = *ends.value().front().outcome;
  // No output file explains these.
  if (std::holds_alternative<Lost>(outcome) || std::holds_alternative<FailedToStart>(outcome))
    fail("sbatch", name_of_job(id) + ": " + client::outcome_words(outcome));
  int highest = waited_exit_code(outcome);
  for (std::optional from = wire::QueueCursor(); from && highest != 0;) {
    const auto page = session.ask_for<wire::QueuePage>(
        wire::AskQueue{{id}, seconds(std::int64_t{365} * 86400), false, *from});
    if (!page.ok()) return page.error();
    for (const wire::QueueJob& job : page.value().jobs)
      for (const wire::QueueTasks& tasks : job.tasks)
        if (tasks.outcome) highest = std::max(highest, waited_exit_code(*tasks.outcome));
    from = page.value().next;
  }
  return highest;
}

/// Some tools read both streams through one pipe, and expect only the job ID in it.
bool is_stderr_read_with_stdout() {
  struct stat out{};
  struct stat err{};
  return ::fstat(STDOUT_FILENO, &out) == 0 && ::fstat(STDERR_FILENO, &err) == 0 &&
         S_ISFIFO(err.st_mode) && out.st_dev == err.st_dev && out.st_ino == err.st_ino;
}

int queue_batch_job(slurm::InPlaceJob job) {
  const bool is_parsable = take_option(job.options, "parsable").has_value();
  const bool waits = take_option(job.options, "wait").has_value();
  const bool is_quiet = last_value(job.options, "quiet").has_value();
  if (is_stderr_read_with_stdout()) job.options.push_back({"quiet", ""});
  const auto submit = [&](client::Session& session, client::Submission& submission,
                          const client::Voice& voice) {
    const Result<JobId> id = client::submit_detached(session, submission, voice);
    if (!id.ok()) return fail("sbatch", "Batch job submission failed: " + id.error().message);
    const Result<bool> started = check_job_start(session, id.value(), submission.job());
    if (!started.ok())
      return fail("sbatch",
                  name_of_job(id.value()) + " failed to start: " + started.error().message);
    const int printed = is_quiet ? 0
                                 : cli::print((is_parsable ? "" : "Submitted batch job ") +
                                              std::to_string(id.value().value) + "\n");
    if (printed != 0 && printed != 128 + SIGPIPE)
      fail("sbatch",
           name_of_job(id.value()) +
               (withdraw_job(session, id.value()) ? " is cancelled" : " could not be cancelled"));
    if (printed != 0 || !waits) return printed;
    const Result<int> code = wait_for_batch_job(session, id.value());
    return code.ok()
               ? code.value()
               : fail("sbatch", name_of_job(id.value()) + " may still run: " + code.error().message,
                      exit_outcome_unknown);
  };
  return submit_in_place("sbatch", std::move(job), submit);
}

}  // namespace

int run_sbatch(const std::vector<std::string>& arguments) {
  Result<slurm::Arguments> parsed = slurm::parse_arguments(slurm::Program::sbatch, arguments);
  if (!parsed.ok()) return fail("sbatch", parsed.error().message, exit_bad_option);
  slurm::Arguments& given = parsed.value();
  if (const auto code = print_information(given.options, sbatch_help)) return *code;
  Result<slurm::InPlaceJob> read = job_of_script(given);
  if (!read.ok()) return fail("sbatch", read.error().message);
  slurm::InPlaceJob& job = read.value();
  const auto directives = slurm::parse_batch_directives(job.script, job.command.front());
  if (!directives.ok()) return fail("sbatch", directives.error().message, exit_bad_option);
  for (const slurm::BatchDirective& directive : directives.value().active)
    job.options.push_back(directive.option);
  for (const auto& options : {options_from_variables(slurm::Program::sbatch), given.options})
    override_options(job.options, options);
  // Listings take a relative path to start in the job's directory.
  if (std::string& path = job.command.front();
      !given.rest.empty() && !path.starts_with('/') && last_value(job.options, "chdir"))
    path.insert(0, probe::working_folder() + "/");
  return queue_batch_job(std::move(job));
}

}  // namespace gpl::slurm_commands
