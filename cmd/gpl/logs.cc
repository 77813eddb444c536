#include <unistd.h>

#include <csignal>

#include "commands.h"
#include "gpl/client/job_log.h"
#include "gpl/client/job_output.h"
#include "gpl/client/left_behind.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow logs_rows[] = {
    {"follow", Kind::flag, "", "Options:", "and what it writes, until it has ended (-f)", 'f'},
    {"tail", Kind::value, "N", "Options:", "only its last N lines (-n)", 'n'},
    {"since", Kind::value, "WHEN", "Options:", "only lines since then: 10m, '2026-03-01 14:00'"},
    {"timestamps", Kind::flag, "", "Options:", "with the time of each line (-t)", 't'},
    {"stdout", Kind::flag, "", "Options:", "only what it wrote to its standard output"},
    {"stderr", Kind::flag, "", "Options:", "only what it wrote to its standard error"},
    {"rank", Kind::value, "N", "Options:", "only what that rank of a job of --nodes wrote"},
    {"everyone", Kind::flag, "", "Options:", "last is of everyone's jobs, not of yours"},
    {"quiet", Kind::flag, "", "Options:", "say nothing of gpl's own but errors"},
    peers_row,
};

constexpr const char* logs_help_head =
    R"(Print what a job has written, in that order: its stdout to stdout and its stderr to stderr.

  gpl logs -f --tail 20 last        Ctrl-C leaves, and the job goes on
  gpl logs 12 --stdout > result.csv
  gpl logs 14.17                    one task of an array

Usage: gpl logs [-f] [OPTIONS] JOB...
)";

std::string logs_fault(const ParsedOptions& options) {
  if (options.has("rank") && !number_in<unsigned>(options.last("rank")))
    return "--rank takes a number, from 0";
  if (options.has("tail") && !number_in<std::size_t>(options.last("tail")))
    return "--tail takes a number of lines";
  if (const auto since = since_of(options); !since.ok()) return since.error().message;
  const bool both = options.has("stdout") && options.has("stderr");
  return both ? "--stdout or --stderr, or neither for both" : "";
}

client::LogWish wish_of(const client::ChosenJob& chosen, const Call& call) {
  const ParsedOptions& options = call.options;
  const auto& [job, tasks] = chosen;
  client::LogWish wish;
  wish.job = job.id;
  wish.tasks = tasks;
  wish.follow = options.has("follow");
  wish.tail = number_in<std::size_t>(options.last("tail"));
  wish.since = since_of(options).value();
  wish.timestamps = options.has("timestamps");
  wish.names_job = call.jobs.size() > 1;
  if (job.description) {
    wish.may_repeat = client::may_repeat_itself(*job.description);
    wish.targets.of_gang = is_gang(*job.description);
    if (job.description->spec.calls) wish.only = wire::OutputStream::err;
  }
  wish.targets.only_rank = options.last("rank");
  wish.targets.tags_tasks = job.tasks > 1 && (!tasks || tasks->count() > 1 || wish.names_job);
  if (options.has("stdout")) wish.only = wire::OutputStream::out;
  if (options.has("stderr")) wish.only = wire::OutputStream::err;
  wish.targets.out_closed = (call.closed_stdio >> STDOUT_FILENO & 1U) != 0;
  return wish;
}

int print_logs(Call& call) {
  ::signal(SIGPIPE, SIG_IGN);
  std::vector<client::LogWish> wishes;
  for (const client::ChosenJob& job : call.jobs) {
    wishes.push_back(wish_of(job, call));
    if (call.options.has("rank") && !wishes.back().targets.of_gang)
      return usage_error("logs",
                         "--rank: " + name_of_job(job.job.id) + " was not run with --nodes");
  }
  const Result<int> code = client::read_logs(*call.session, wishes, call.voice);
  if (!code.ok()) return complain_for("logs", code.error(), 1);
  if (code.value() == 0 && (wishes.back().follow || call.jobs.back().job.failed > 0))
    client::say_left_behind(*call.session, wishes.back().job, call.voice);
  for (const auto& [job, tasks] : call.jobs)
    if (job.failed > 0 && job.description && job.description->spec.calls &&
        !call.options.has("stdout"))
      call.voice.say("what it raised is among its answers: gpl logs --stdout " +
                     std::to_string(job.id.value));
  return code.value();
}

}  // namespace

const Command logs_command = {.name = "logs",
                              .summary = "print what a job has written",
                              .run = print_logs,
                              .options = logs_rows,
                              .help = logs_help_head,
                              .takes = Takes::job,
                              .needs = Needs::jobs,
                              .fault = logs_fault,
                              .no_peer = 1};

}  // namespace gpl::cmd
