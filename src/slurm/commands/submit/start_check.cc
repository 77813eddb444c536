#include "slurm/commands/submit/start_check.h"

#include <optional>
#include <utility>

#include "gpl/posix/clock.h"
#include "gpl/wire/client_message.h"
#include "slurm/commands/query/invocation.h"

namespace gpl::slurm_commands {
namespace {

/// Takes at least `interval`. Returns nothing after an error or once `has_expired` is set.
std::optional<wire::JobSummary> poll_job_summary(client::Session& session, JobId id,
                                                 Duration interval, const bool& has_expired) {
  bool is_due = false;
  const posix::Timer pause = session.loop().after(interval, [&] { is_due = true; });
  if (!session.run_until([&] { return is_due; }).ok()) return std::nullopt;
  std::optional<wire::Answer> response;
  const client::Asked request =
      session.ask(wire::ListJobs{{{wire::JobQuery::Which::range, id, id, true}}},
                  [&](wire::Answer&& received) { response = std::move(received); });
  if (!session.run_until([&] { return has_expired || response; }).ok() || !response)
    return std::nullopt;
  auto* list = std::get_if<wire::JobList>(&*response);
  if (list == nullptr || list->jobs.empty()) return std::nullopt;
  return std::move(list->jobs.front());
}

/// A task fails to start only once every machine has refused it, so the rest would follow.
Result<bool> check_failed_tasks(client::Session& session, JobId id) {
  const auto page = send_request<wire::QueuePage>(session, wire::AskQueue{{id}, longest_duration});
  if (!page.ok() || page.value().jobs.empty()) return false;
  const FailedToStart* failure = nullptr;
  for (const wire::QueueTasks& tasks : page.value().jobs.front().tasks) {
    if (!tasks.outcome) continue;
    failure = std::get_if<FailedToStart>(tasks.outcome.get());
    if (failure == nullptr) return true;
  }
  if (failure == nullptr) return false;
  // The caller gets no job ID, so no task may run later.
  if (!withdraw_job(session, id)) return false;
  return Error{Code::io, failure->message};
}

}  // namespace

bool withdraw_job(client::Session& session, JobId id) {
  return send_request<wire::Done>(session, wire::CancelJob{id, {}}).ok();
}

Result<bool> check_job_start(client::Session& session, JobId id, const JobDescription& job) {
  // A job that one machine has refused is queued for a moment, until it is assigned again.
  constexpr Duration settle_time = milliseconds(300);
  bool has_expired = false;
  const posix::Timer timeout = session.loop().after(seconds(3), [&] { has_expired = true; });
  Instant changed_at = posix::awake_clock();
  std::optional<JobState> previous;
  for (std::int64_t pause_ms = 0; !has_expired; ++pause_ms) {
    const auto summary = poll_job_summary(session, id, milliseconds(pause_ms), has_expired);
    if (!summary) break;
    if (summary->outcome) {
      const auto* failure = std::get_if<FailedToStart>(&*summary->outcome);
      if (failure == nullptr || summary->succeeded > 0) return true;
      return Error{Code::io, failure->message};
    }
    if (summary->failed > 0) return check_failed_tasks(session, id);
    const JobStatus status = summary->status;
    const bool is_first_poll = !previous;
    if (std::exchange(previous, status.state) != status.state ||
        status.reason == JobReason::retry_delay)
      changed_at = posix::awake_clock();
    const bool has_settled = posix::awake_clock() - changed_at >= settle_time;
    // A gang counts as running once one of its nodes has started.
    if (summary->succeeded > 0 ||
        (status.state == JobState::running && (!is_gang(job) || has_settled)))
      return true;
    if (summary->running > 0 || status.reason == JobReason::retry_delay) continue;
    if (status.reason != JobReason::resources || has_settled ||
        (is_first_poll && summary->position > 1))
      break;
  }
  return false;
}

}  // namespace gpl::slurm_commands
