#include "commands.h"
#include "gpl/client/job_words.h"
#include "gpl/core/text.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow cancel_rows[] = {
    {"wait", Kind::flag, "", "Options:", "wait until the jobs have ended"},
    everyone_row,
    {"quiet", Kind::flag, "", "Options:", "print only errors"},
    local_row,
    peers_row,
};

constexpr const char* cancel_help_head =
    R"(Cancel queued or running jobs.

  gpl cancel 12
  gpl cancel 14.17 14.100-199       cancel some tasks of array job 14
  gpl cancel --wait all             cancel all your jobs and wait for them

Usage: gpl cancel [OPTIONS] JOB...

JOB is a job number, a list such as 1-3,8, a job name, 'last' (your newest job)
or 'all' (your jobs that have not ended). JOB.N selects task N of an array. A
running job receives SIGTERM, then SIGKILL after its --grace period (default:
30s). Cancel it again to kill it at once. Cancelled jobs are not retried.
)";

int cancel(Call& call) {
  client::Session& session = *call.session;
  const bool wait = call.options.has("wait");
  for (const client::ChosenJob& each : call.jobs)
    if (wait && each.tasks && *each.job.service)
      return usage_error("cancel",
                         "--wait does not apply to a replica, which restarts when it is cancelled");
  std::vector<client::ChosenJob> cancelled;
  const auto question = [](const client::ChosenJob& job) -> wire::Question {
    return wire::CancelJob{job.job.id, job.tasks, true};
  };
  report_list("jobs");
  const int code = change_each(
      session, call.jobs, question, [&](const client::ChosenJob& job, const wire::Answer&) {
        if (!job.job.ended_at) return report_job(cancelled.emplace_back(job));
        call.voice.say(
            name_of_job(job.job.id) + " has already ended" +
            (job.job.outcome && !job.tasks ? ": " + client::outcome_words(*job.job.outcome) : ""));
      });
  if (!wait || cancelled.empty() || code == 125) return code;
  const posix::Timer word =
      say_if_long(session, call.voice,
                  "waiting for the jobs to end. Ctrl-C stops waiting; the jobs stay cancelled");
  const auto ended = client::wait_for(session, cancelled, std::nullopt);
  if (!ended.ok()) return complain_of_answer(ended.error(), session);
  return code;
}

}  // namespace

const Command cancel_command = {.name = "cancel",
                                .summary = "cancel queued or running jobs",
                                .run = cancel,
                                .options = cancel_rows,
                                .help = cancel_help_head,
                                .takes = Takes::job,
                                .needs = Needs::active_jobs,
                                .tries_each_job = true};

}  // namespace gpl::cmd
