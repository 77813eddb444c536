#include <unistd.h>

#include <csignal>

#include "commands.h"
#include "gpl/client/job_grid.h"
#include "gpl/client/job_log.h"
#include "gpl/client/job_output.h"
#include "gpl/client/left_behind.h"
#include "gpl/views/json.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow logs_rows[] = {
    {"follow", Kind::flag, "", "Options:", "stream new output until the job ends (-f)", 'f'},
    {"tail", Kind::value, "N", "Options:", "print only the last N lines (-n)", 'n'},
    {"per-task", Kind::flag, "",
     "Options:", "apply --tail to each task of an array, in the order of the tasks"},
    {"since", Kind::value, "WHEN", "Options:",
     "print only lines written since WHEN. It is an age such as 10m, or a local time such as "
     "'2026-03-01 14:00'"},
    {"timestamps", Kind::flag, "", "Options:", "prefix each line with its time (-t)", 't'},
    {"stdout", Kind::flag, "", "Options:", "print only the job's standard output"},
    {"stderr", Kind::flag, "", "Options:", "print only the job's standard error"},
    {"rank", Kind::value, "N", "Options:",
     "print only process (rank) N of a multi-node job. Ranks count from 0 across all nodes"},
    everyone_row,
    {"quiet", Kind::flag, "", "Options:", "suppress gpl's own messages, except errors"},
    local_row,
    peers_row,
};

constexpr const char* logs_help_head =
    R"(Print a job's standard output and standard error.

  gpl logs -f --tail 20 last        follow; Ctrl-C leaves the job running
  gpl logs 12 --stdout > result.csv
  gpl logs 14.17                    only task 17 of array job 14

Usage: gpl logs [-f] [OPTIONS] JOB...

JOB is a job number, a list such as 1-3,8, a job name, 'last' (your newest job)
or 'all' (all your jobs, including ended ones). JOB.N selects task N of an
array, or node N of a multi-node job. The job's stdout goes to stdout, and its
stderr to stderr.
)";

std::string logs_fault(const ParsedOptions& options) {
  if (options.has("rank") && !number_in<unsigned>(options.last("rank")))
    return "--rank must be an integer of 0 or more";
  if (options.has("tail") && !number_in<std::size_t>(options.last("tail")))
    return "--tail must be a number of lines";
  if (options.has("per-task") && !options.has("tail")) return "--per-task requires --tail N";
  if (const auto since = since_of(options); !since.ok()) return since.error().message;
  const bool both = options.has("stdout") && options.has("stderr");
  return both ? "--stdout and --stderr cannot be combined. Omit both to print both streams" : "";
}

/// With `follows`, each line is an object of its own, so that it can be read at once.
bool report_line(JobId job, bool follows, const client::LogLine& line) {
  const int code = report_item(
      to_text({{"job", job},
               {"task", array_task_of(line.at.task)},
               {"stream", line.at.stream == wire::OutputStream::out ? "stdout" : "stderr"},
               {"time_ms", or_null(line.written_at)},
               {"text", line.text}}));
  if (code != 0 || !follows) return code == 0;
  const bool is_written = flush_json() == 0;
  report_list("lines");
  return is_written;
}

client::LogWish wish_of(const client::ChosenJob& chosen, const Call& call) {
  const ParsedOptions& options = call.options;
  client::LogWish wish = client::default_log_wish(chosen.job, chosen.tasks, call.jobs.size() > 1);
  wish.follow = options.has("follow");
  wish.tail = number_in<std::size_t>(options.last("tail"));
  wish.is_per_task = options.has("per-task");
  wish.since = since_of(options).value();
  wish.timestamps = options.has("timestamps");
  wish.targets.only_rank = options.last("rank");
  if (options.has("stdout")) wish.only = wire::OutputStream::out;
  if (options.has("stderr")) wish.only = wire::OutputStream::err;
  wish.targets.out_closed = (call.closed_stdio >> STDOUT_FILENO & 1U) != 0;
  if (!wants_json()) return wish;
  wish.timestamps = wish.names_job = wish.targets.tags_tasks = false;
  wish.on_line = std::bind_front(report_line, wish.job, wish.follow);
  return wish;
}

int print_logs(Call& call) {
  ::signal(SIGPIPE, SIG_IGN);
  std::vector<client::LogWish> wishes;
  std::map<JobId, std::shared_ptr<Grid>> grids;
  for (client::ChosenJob& job : call.jobs) {
    wishes.push_back(wish_of(job, call));
    std::shared_ptr<Grid>& shared = grids[job.job.id];
    if (!shared && wishes.back().targets.tags_tasks)
      if (const Grid* grid = client::grid_for_display(*call.session, job.job))
        shared = std::make_shared<Grid>(*grid);
    wishes.back().targets.grid = shared;
    if (call.options.has("rank") && !wishes.back().targets.of_gang)
      return usage_error("logs",
                         "--rank: " + name_of_job(job.job.id) + " was not run with --nodes");
  }
  report_list("lines");
  const Result<int> code = client::read_logs(*call.session, wishes, call.voice);
  if (!code.ok()) return complain_for("logs", code.error(), 1);
  if (code.value() == 0 && (wishes.back().follow || call.jobs.back().job.failed > 0))
    client::say_left_behind(*call.session, wishes.back().job, call.voice);
  for (const auto& [job, tasks] : call.jobs)
    if (job.failed > 0 && job.description && job.description->spec.calls &&
        !call.options.has("stdout"))
      call.voice.say(
          "the function's exceptions are stored with its results. To see them, run: gpl logs "
          "--stdout " +
          std::to_string(job.id.value));
  return code.value();
}

}  // namespace

const Command logs_command = {.name = "logs",
                              .summary = "print a job's stdout and stderr",
                              .run = print_logs,
                              .options = logs_rows,
                              .help = logs_help_head,
                              .takes = Takes::job,
                              .needs = Needs::jobs,
                              .fault = logs_fault,
                              .no_peer = 1};

}  // namespace gpl::cmd
