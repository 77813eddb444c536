#include "attempt/attempt_stop.h"

#include <algorithm>
#include <csignal>

#include "gpl/posix/signal_numbers.h"

namespace gpl::attempt {

Duration AttemptStop::grace_period() const {
  const Duration cap = limits_.max_grace->value_or(StopOptions::max_grace);
  return std::min(own_grace().value_or(site_.options.times.longest_grace(job_)),
                  milliseconds(cap.count_ms - lead_taken_.count_ms));
}

void AttemptStop::send_warning(Runner& runner) {
  at(Deadline::warn).reset();
  warned_at_ = site_.loop.now();
  note_stopping(*warned_at_);
  const StopOptions& options = **job_.spec.stop;
  const int number = posix::to_local_signal(options.signal);
  if (options.target != SignalTarget::usual) return runner.signal_batch(number, options.target);
  runner.warn(number, is_gang(job_) || (*job_.spec.is_session && *job_.requirement.image));
}

void AttemptStop::warn_before_terminating(Runner& runner) {
  if (!warned_at_) send_warning(runner);
  const Duration cap = limits_.max_grace->value_or(StopOptions::max_grace);
  const Duration grace = std::min(own_grace().value_or(site_.options.times.default_grace), cap);
  const Moment now = site_.loop.now();
  lead_taken_ = std::clamp(*warned_at_ + (*job_.spec.stop)->lead - now, Duration{},
                           milliseconds(cap.count_ms - grace.count_ms));
  at(Deadline::terminate) = now + lead_taken_;
}

void AttemptStop::apply_time_limit(Moment started, bool is_ending) {
  const std::optional<Duration>& limit = job_.spec.time_limit;
  std::optional<Moment>& warn_at = at(Deadline::warn);
  at(Deadline::limit) = limit ? std::optional(started + *limit) : std::nullopt;
  warn_at.reset();
  const StopOptions* options = job_.spec.stop->get();
  if (!has_warning() || is_ending || at(Deadline::terminate)) return;
  if (limit) warn_at = started + *limit + milliseconds(-options->lead.count_ms);
  // Slurm sends an overdue signal at its next check of the limits, which it makes every 30 seconds.
  // Programs rely on that time to install their handlers.
  if (limit && options->target != SignalTarget::usual && options->lead >= *limit)
    warn_at = started + std::min(seconds(30), milliseconds(limit->count_ms / 2));
  // A limit that was raised after its warning gets another.
  if (warned_at_ && warn_at && *warn_at <= site_.loop.now()) return warn_at.reset();
  warned_at_.reset();
  stopping_since_.reset();
}

void AttemptStop::limit_start() {
  // A guard that has not started its command this long after a request to end it is stuck in a
  // mount.
  constexpr Duration stuck_start_timeout = seconds(3);
  if (!at(Deadline::abandon)) at(Deadline::abandon) = site_.loop.now() + stuck_start_timeout;
}

bool AttemptStop::take_due(Deadline deadline, Moment now) {
  const bool is_due = at(deadline) && *at(deadline) <= now;
  if (is_due) cancel(deadline);
  return is_due;
}

std::optional<Moment> AttemptStop::next_deadline(std::optional<Moment> other) const {
  for (const std::optional<Moment>& due : deadlines_)
    if (due) other = std::min(other.value_or(*due), *due);
  return other;
}

void AttemptStop::note_terminated(Duration grace) {
  const Moment now = site_.loop.now();
  note_stopping(now);
  kill_at_ = std::min(kill_at_.value_or(now + grace), now + grace);
}

void AttemptStop::watch_saving(Duration grace) {
  const Duration usual = site_.options.times.default_grace;
  if (!at(Deadline::saving) && !own_grace() && grace > usual)
    at(Deadline::saving) = site_.loop.now() + usual;
}

bool AttemptStop::extend_grace(std::optional<Moment> written_at) {
  // A save pauses between files, and while it waits for the disk.
  const Duration max_pause = site_.options.times.grace;
  if (!written_at || *written_at + max_pause <= site_.loop.now()) return false;
  at(Deadline::saving) = *written_at + max_pause;
  return true;
}

void AttemptStop::note_requeue(Moment now, bool is_ending) {
  // The script can log that scontrol has returned, or exit by itself.
  constexpr Duration terminate_after = milliseconds(200);
  if (!is_ending) at(Deadline::terminate) = now + terminate_after;
}

void AttemptStop::note_exit(Moment now, int code) {
  // A shell reports the death of its child with such a code too.
  if (code == 128 + SIGKILL || (code > 128 && code <= 128 + SIGSYS && !stopping_since_))
    interruption_ = {Interruption::Kind::killed, now, stopping_since_};
  else if (code > 128 && stopping_since_)
    interruption_ = {Interruption::Kind::terminated, now, stopping_since_};
}

void AttemptStop::note_all_gone(bool was_killed, bool has_killed_leftovers) {
  constexpr Duration clock_slack = milliseconds(20);
  const Moment now = site_.loop.now();
  if (was_killed)
    interruption_ = {Interruption::Kind::killed, now, stopping_since_};
  else if ((kill_at_ && now + clock_slack >= *kill_at_) ||
           (stopping_since_ && has_killed_leftovers))
    interruption_ = {Interruption::Kind::grace_expired, now, stopping_since_};
}

}  // namespace gpl::attempt
