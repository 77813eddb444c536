#include "core/state/next_step.h"

#include <algorithm>

#include "core/state/outcome_text.h"

namespace gpl {

static bool is_to_be_retried(const JobDescription& job, const Outcome& outcome) {
  if (is_success(outcome) || std::holds_alternative<Cancelled>(outcome)) return false;
  if (const auto* exited = std::get_if<Exited>(&outcome); exited && !exited->withheld->empty())
    return false;
  return job.retry_on.empty() || std::find(job.retry_on.begin(), job.retry_on.end(),
                                           exit_status(outcome)) != job.retry_on.end();
}

bool follows_restarts(const JobRecord& job) {
  return is_actor(job.description->spec) && !job.rules->ignores_restarts;
}

bool ends_if_preempted(const JobRecord& job) {
  const BatchScript* batch = job.description->spec.batch->get();
  return batch != nullptr && *batch->is_in_place && *batch->requeue == RequeuePolicy::refused;
}

/// The pause doubles, as in docker's restart policy. It is rounded, so that tasks that failed
/// together wait together.
Instant retry_time(Instant now, std::uint32_t attempts, const Outcome& outcome) {
  constexpr Duration first_pause = milliseconds(100);
  // About a minute, so that the retry does not take idle GPUs back from their waiter.
  const auto* timed_out = std::get_if<TimedOut>(&outcome);
  if (timed_out != nullptr && !timed_out->gpu_idle_limit.is_default()) attempts += 9;
  std::int64_t pause = first_pause.count_ms;
  for (std::uint32_t i = 1; i < attempts && pause < longest_pause.count_ms; ++i) pause *= 2;
  pause = std::min(pause, longest_pause.count_ms);
  const std::int64_t step = std::max(first_pause.count_ms, pause / 8);
  const std::int64_t at = now.since_epoch_ms + pause;
  return Instant{at - at % step};
}

NextStep next_step(const JobRecord& job, const AttemptEnd& end, RetriedTasks attempts,
                   Instant now) {
  const JobDescription& asked = *job.description;
  const bool runs_only_once = follows_restarts(job) && asked.retries == 0;
  if (end.was_interrupted) {
    if (runs_only_once) return {Lost{outcome_text::actor_preempted()}};
    // The node of such a job never counts as interrupted by a preemption.
    if (ends_if_preempted(job) && !is_gang(asked)) return {Cancelled{}};
    // Like a loss, this uses no retry. The growing pause keeps the task from taking its room back
    // if the other job cannot start at once.
    constexpr std::uint32_t skipped_doublings = 3;
    ++attempts.lost;
    return {std::nullopt, attempts,
            retry_time(now, attempts.lost + skipped_doublings, end.outcome)};
  }
  if (const auto* lost = std::get_if<Lost>(&end.outcome)) {
    if (asked.on_loss == OnLoss::retry || (asked.on_loss == OnLoss::restart && *lost->is_gone)) {
      if (runs_only_once && end.has_started) return {end.outcome};
      ++attempts.lost;
      return {std::nullopt, attempts};
    }
    if (!follows_restarts(job)) return {end.outcome};
  }
  if (attempts.count >= asked.retries || end.has_failed_too_often ||
      !is_to_be_retried(asked, end.outcome))
    return {end.outcome};
  ++attempts.count;
  return {std::nullopt, attempts, retry_time(now, attempts.count, end.outcome)};
}

}  // namespace gpl
