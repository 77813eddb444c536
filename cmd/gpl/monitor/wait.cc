#include <algorithm>

#include "commands.h"
#include "gpl/client/grid_status.h"
#include "gpl/client/job_words.h"
#include "gpl/client/left_behind.h"
#include "gpl/client/peer_run.h"
#include "gpl/client/submission.h"
#include "gpl/core/gpu_idle.h"
#include "gpl/views/json.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow wait_rows[] = {
    {"timeout", Kind::value, "DUR", "Options:",
     "stop waiting after DUR, such as 90s or 1h30m. The jobs keep running (default: no limit)"},
    everyone_row,
    {"json", Kind::flag, "", "Options:", "print each job's outcome as JSON"},
    {"quiet", Kind::flag, "", "Options:", "print only errors"},
    local_row,
    peers_row,
};

constexpr const char* wait_help_head =
    R"(Wait until jobs have ended, and exit with their exit code.

  gpl wait 1-3,8 && echo all succeeded
  gpl wait 14.17                    only task 17 of array job 14
  gpl wait all --timeout 1h

Usage: gpl wait [OPTIONS] JOB...

JOB is a job number, a list such as 1-3,8, a job name, 'last' (your newest job)
or 'all' (your jobs that have not ended). JOB.N selects task N of an array.
)";
constexpr const char* wait_help_tail =
    R"(
The exit code is 0 if all jobs succeeded. If any failed, it is the exit code of
the failed job with the lowest number. It is 1 if --timeout expires, and 125 if
a job does not exist or the cluster is unreachable.
)";

Json ends_json(const std::vector<client::EndedChoice>& ends) {
  const auto of_choice = [&](const client::EndedChoice& end) {
    Json job = {
        {"job", end.job.job.id},
        {"outcome", end.outcome ? views::outcome_json(*end.outcome) : Json(nullptr)},
        {"exit_status", end.outcome ? Json(gpl::exit_status(*end.outcome)) : Json(nullptr)}};
    if (const auto& tasks = end.job.tasks)
      job["tasks"] = {array_tasks_of(*tasks).first.value, array_tasks_of(*tasks).last.value};
    return job;
  };
  return {{"schema", 1}, {"jobs", list_of(ends, of_choice)}};
}

std::string wait_fault(const ParsedOptions& options) {
  if (!options.has("timeout")) return "";
  const Result<Duration> limit = parse_duration(options.last("timeout"));
  return limit.ok() ? "" : "--timeout: " + limit.error().message;
}

void say_who_stopped(Call& call, const client::EndedChoice& end) {
  const auto* timed_out = std::get_if<TimedOut>(&*end.outcome);
  const JobId job = end.job.job.id;
  if (timed_out != nullptr &&
      !(timed_out->eviction.is_default() && timed_out->stall_limit.is_default()))
    call.voice.say(name_of_job(job) + " was stopped: " + format_timeout(*timed_out));
  if (!std::holds_alternative<Cancelled>(*end.outcome)) return;
  if (const std::string author = client::format_canceller(*call.session, job); !author.empty())
    call.voice.say(name_of_job(job) + " was cancelled" + author);
}

int wait(Call& call) {
  const ParsedOptions& options = call.options;
  std::optional<Duration> at_most;
  if (options.has("timeout")) at_most = parse_duration(options.last("timeout")).value();
  std::optional<client::QueueWatch> queue;
  if (call.jobs.size() == 1 && call.voice.shows_progress())
    queue.emplace(*call.session, call.jobs.front().job.id, true, call.voice);
  std::optional<Duration> remaining = at_most;
  if (at_most)
    remaining = std::max(milliseconds(at_most->count_ms - call.waited.count_ms),
                         std::min(*at_most, seconds(1)));
  const Result<std::vector<client::EndedChoice>> waited =
      client::wait_for(*call.session, call.jobs, remaining);
  if (!waited.ok()) return complain_of(waited.error(), exit_failed);
  const std::vector<client::EndedChoice>& ends = waited.value();
  if (options.has("json"))
    if (const int code = print(to_text(ends_json(ends)), exit_failed); code != 0) return code;
  const auto left = std::count_if(ends.begin(), ends.end(),
                                  [](const client::EndedChoice& end) { return !end.outcome; });
  std::vector<client::ChosenJob> failed;
  for (const client::EndedChoice* end : client::failures_among(ends)) failed.push_back(end->job);
  if (!failed.empty() && ends.size() > 1)
    call.voice.say(std::to_string(failed.size()) + " of " + std::to_string(ends.size()) +
                   " did not succeed: " + client::selector_of(failed));
  // These outcomes have no output of the job to explain the exit code.
  if (failed.size() == 1 && ends.size() == 1)
    if (const Outcome& outcome = *ends.front().outcome;
        std::holds_alternative<Lost>(outcome) || std::holds_alternative<FailedToStart>(outcome))
      call.voice.say(name_of_job(failed.front().job.id) + ": " + client::outcome_words(outcome));
  if (failed.size() == 1 && ends.size() == 1) say_who_stopped(call, ends.front());
  if (!failed.empty() && !failed.front().tasks)
    client::report_failed_values(*call.session, failed.front().job.id, call.voice);
  if (!failed.empty()) client::say_left_behind(*call.session, failed.front().job.id, call.voice);
  if (left == 0) return client::exit_status(ends);
  complain("wait: timed out after " + format_duration(*at_most) + ". " +
           (ends.size() == 1 ? "The job has"
                             : std::to_string(left) + (left == 1 ? " job has" : " jobs have")) +
           " not ended");
  report_failure({Code::timeout, client::last_complaint()});
  return 1;
}

}  // namespace

const Command wait_command = {.name = "wait",
                              .summary = "wait for jobs and exit with their exit code",
                              .run = wait,
                              .options = wait_rows,
                              .help = wait_help_head,
                              .more_help = wait_help_tail,
                              .takes = Takes::job,
                              .needs = Needs::active_jobs,
                              .fault = wait_fault,
                              .no_job = exit_failed,
                              .takes_sweeps = true};

}  // namespace gpl::cmd
