#include "commands.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow hold_rows[] = {
    {"lock", Kind::flag, "", "Options:", "as an administrator: the job's owner cannot release it"},
    everyone_row,
    {"quiet", Kind::flag, "", "Options:", "print only errors"},
    local_row,
    peers_row,
};

constexpr const char* hold_help =
    R"(Prevent queued jobs from starting until 'gpl release'.

  gpl hold 12
  gpl hold all

Usage: gpl hold [OPTIONS] JOB...

JOB is a job number, a list such as 1-3,8, a job name, 'last' (your newest job)
or 'all' (your jobs that have not ended). In an array, tasks that are already
running continue, and no others start. A held job keeps its position in the
queue.
)";

constexpr const char* release_help =
    R"(Allow jobs that were held with 'gpl hold' to start.

  gpl release 12
  gpl release all

Usage: gpl release [OPTIONS] JOB...

JOB is a job number, a list such as 1-3,8, a job name, 'last' (your newest job)
or 'all' (your jobs that have not ended).
)";

int ask_each(Call& call, const char* command,
             const std::function<wire::Question(JobId)>& question) {
  if (Status whole = require_whole_jobs(command, call.jobs); !whole.ok())
    return usage_error(command, whole.error().message);
  report_list("jobs");
  return change_each(
      *call.session, call.jobs, [&](const client::ChosenJob& job) { return question(job.job.id); },
      report_job);
}

int hold(Call& call) {
  for (const client::ChosenJob& chosen : call.jobs)
    if (chosen.job.status.state == JobState::starting)
      call.voice.complain(name_of_job(chosen.job.id) +
                          " is already assigned to a machine, and may start despite the hold");
  return ask_each(call, "hold",
                  [&](JobId job) { return wire::HoldJob{job, call.options.has("lock")}; });
}

int release(Call& call) {
  return ask_each(call, "release",
                  [](JobId job) -> wire::Question { return wire::ReleaseJob{job}; });
}

}  // namespace

const Command hold_command = {.name = "hold",
                              .summary = "prevent queued jobs from starting",
                              .run = hold,
                              .options = hold_rows,
                              .help = hold_help,
                              .takes = Takes::job,
                              .needs = Needs::active_jobs,
                              .tries_each_job = true};

const Command release_command = {.name = "release",
                                 .summary = "allow held jobs to start",
                                 .run = release,
                                 .options = std::span(hold_rows).subspan(1),
                                 .help = release_help,
                                 .takes = Takes::job,
                                 .needs = Needs::active_jobs,
                                 .tries_each_job = true};

}  // namespace gpl::cmd
