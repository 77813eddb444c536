#include <unistd.h>

#include <csignal>

#include "commands.h"
#include "gpl/client/job_output.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow logs_rows[] = {
    {"follow", Kind::flag, "", "Options:", "and what it writes, until it has ended (-f)", 'f'},
    {"stdout", Kind::flag, "", "Options:", "only what it wrote to its standard output"},
    {"stderr", Kind::flag, "", "Options:", "only what it wrote to its standard error"},
    {"rank", Kind::value, "N", "Options:", "only what that rank of a job of --nodes wrote"},
    {"everyone", Kind::flag, "", "Options:", "last is of everyone's jobs, not of yours"},
    {"quiet", Kind::flag, "", "Options:", "say nothing of gpl's own but errors"},
    peers_row,
};

constexpr const char* logs_help_head =
    R"(Print what a job has written, its stdout to stdout and its stderr to stderr.

  gpl logs 12
  gpl logs -f last
  gpl logs 12 --stdout > result.csv
  gpl logs 14.17                    one task of an array

Usage: gpl logs [-f] [OPTIONS] JOB

Of output that nobody followed a very long middle may have been left out; it is told where.
)";

std::string logs_fault(const ParsedOptions& options) {
  if (options.has("rank") && !number_in<unsigned>(options.last("rank")))
    return "--rank takes a number, from 0";
  const bool both = options.has("stdout") && options.has("stderr");
  return both ? "--stdout or --stderr, or neither for both" : "";
}

int print_logs(Call& call) {
  ::signal(SIGPIPE, SIG_IGN);
  const ParsedOptions& options = call.options;
  client::LogWish wish;
  wish.job = call.jobs.front().job.id;
  wish.tasks = call.jobs.front().tasks;
  wish.follow = options.has("follow");
  if (const auto& job = call.jobs.front().job.description) {
    wish.may_repeat = client::may_repeat_itself(*job);
    wish.targets.of_gang = is_gang(*job);
  }
  wish.targets.only_rank = options.last("rank");
  if (options.has("rank") && !wish.targets.of_gang)
    return usage_error("logs", "--rank: " + name_of_job(wish.job) + " was not run with --nodes");
  const std::optional<TaskRange>& tasks = wish.tasks;
  wish.targets.tags_tasks = call.jobs.front().job.tasks > 1 && (!tasks || tasks->count() > 1);
  if (options.has("stdout")) wish.only = wire::OutputStream::out;
  if (options.has("stderr")) wish.only = wire::OutputStream::err;
  wish.targets.out_closed = (call.closed_stdio >> STDOUT_FILENO & 1U) != 0;
  const Result<int> code = client::read_log(*call.session, wish, call.voice);
  return code.ok() ? code.value() : complain_for("logs", code.error(), 1);
}

}  // namespace

const Command logs_command = {.name = "logs",
                              .summary = "print what a job has written",
                              .run = print_logs,
                              .options = logs_rows,
                              .help = logs_help_head,
                              .takes = Takes::job,
                              .needs = Needs::job,
                              .fault = logs_fault,
                              .no_peer = 1};

}  // namespace gpl::cmd
