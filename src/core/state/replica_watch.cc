#include "core/state/replica_watch.h"

#include <algorithm>

#include "gpl/core/service.h"
#include "gpl/core/worker.h"

namespace gpl {

/// Also requests a wake-up at that time.
static bool is_still_ahead(const ReplicaWatch::Context& context, Moment due) {
  if (context.view.clocks.now >= due) return false;
  context.wake_at = std::min(context.wake_at, due);
  return true;
}

void ReplicaWatch::probed(bool is_ready) {
  is_ready_ = is_ready;
  if (!is_ready) ready_since_.reset();
}

bool ReplicaWatch::used(Moment now) {
  used_at_ = now;
  return is_unused_ || draining_since_.has_value();
}

bool ReplicaWatch::has_drained(const Context& context, Duration timeout) {
  if (!context.placed.replica->is_draining) {
    draining_since_.reset();
    return false;
  }
  const JobRecord& job = *context.view.state.find_job(context.placed.job);
  // Becoming idle never closes a connection.
  const bool has_deadline = !job.service_state().is_idle || !is_active_service(&job);
  if (!draining_since_ || !has_deadline) draining_since_ = context.view.clocks.now;
  return !context.is_in_use || !is_still_ahead(context, *draining_since_ + timeout);
}

std::optional<command::SetReadiness> ReplicaWatch::readiness_change(const Context& context) {
  const JobRecord& job = *context.view.state.find_job(context.placed.job);
  const ReplicaState& replica = *context.placed.replica;
  if (!used_at_ || replica.readiness == Readiness::unready) used_at_ = context.view.clocks.now;
  const std::optional<Duration> idle = service_of(*job.description)->idle;
  is_unused_ = idle && !context.is_in_use && !is_still_ahead(context, *used_at_ + *idle);
  const Readiness readiness = !is_ready_   ? Readiness::unready
                              : is_unused_ ? Readiness::unused
                                           : Readiness::ready;
  const bool on_trial = is_on_trial(context, job);
  if (readiness == replica.readiness && on_trial == *replica.is_on_trial) return std::nullopt;
  return command::SetReadiness{attempt_of(context.placed), readiness, context.view.clocks.at,
                               on_trial};
}

/// A replica of an update is on trial from its first readiness until it has stayed ready for
/// --min-ready.
bool ReplicaWatch::is_on_trial(const Context& context, const JobRecord& job) {
  const ReplicaState& replica = *context.placed.replica;
  if (job.service_state().replaces == JobId{} || (replica.first_ready_at && !*replica.is_on_trial))
    return false;
  if (!is_ready_) return *replica.is_on_trial;
  if (!ready_since_) ready_since_ = context.view.clocks.now;
  const Duration trial =
      service_of(*job.description)->min_ready->value_or(ServiceOptions::default_min_ready);
  return is_still_ahead(context, *ready_since_ + trial);
}

}  // namespace gpl
