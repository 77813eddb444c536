#pragma once

#include <array>

#include "gpl/attempt/attempt_run.h"

namespace gpl::attempt {

/// The deadlines for stopping one attempt, and the record of how its processes were stopped.
class AttemptStop {
 public:
  enum class Deadline {
    limit,      ///< the time limit
    warn,       ///< before `limit`
    terminate,  ///< after a requeue, or a warning that was not for the time limit
    saving,     ///< the grace period ends, unless the job is writing to its checkpoint
    abandon,    ///< unless the guard has reported the start by then
  };

  /// The arguments must outlive this object.
  AttemptStop(const AttemptSite& site, const JobDescription& job, const ResourceLimits& limits)
      : site_(site), job_(job), limits_(limits) {}

  Duration grace_period() const;
  /// Whether the job has requested a signal before SIGTERM.
  bool has_warning() const { return *job_.spec.stop && (*job_.spec.stop)->signal != 0; }
  /// These two require `has_warning`.
  void send_warning(Runner& runner);
  void warn_before_terminating(Runner& runner);
  void apply_time_limit(Moment started, bool is_ending);
  /// Sets Deadline::abandon.
  void limit_start();
  void cancel(Deadline deadline) { at(deadline).reset(); }
  /// Returns whether the deadline has passed, and if so cancels it.
  bool take_due(Deadline deadline, Moment now);
  /// Returns the earliest of the deadlines and `other`.
  std::optional<Moment> next_deadline(std::optional<Moment> other) const;

  void note_stopping(Moment now) { stopping_since_ = stopping_since_.value_or(now); }
  void note_terminated(Duration grace);
  /// Sets Deadline::saving if `grace` extends the default. The guard's deadline can only be
  /// advanced, so the guard starts with the extended one.
  void watch_saving(Duration grace);
  /// Returns whether the last write to the checkpoint is recent, and if so sets Deadline::saving.
  bool extend_grace(std::optional<Moment> written_at);
  void note_requeue(Moment now, bool is_ending);
  /// `code` is the command's exit status as a shell reports it.
  void note_exit(Moment now, int code);
  void note_all_gone(bool was_killed, bool has_killed_leftovers);
  bool is_stopping() const { return stopping_since_.has_value(); }
  const std::optional<Interruption>& interruption() const { return interruption_; }

 private:
  std::optional<Duration> own_grace() const {
    return *job_.spec.stop ? (*job_.spec.stop)->grace : std::nullopt;
  }
  std::optional<Moment>& at(Deadline deadline) {
    return deadlines_.at(static_cast<std::size_t>(deadline));
  }

  const AttemptSite& site_;
  const JobDescription& job_;
  const ResourceLimits& limits_;
  std::array<std::optional<Moment>, 5> deadlines_;
  std::optional<Moment> warned_at_;
  Duration lead_taken_;  ///< the part of the worker's cap that a warning takes
  std::optional<Moment> stopping_since_;
  std::optional<Moment> kill_at_;
  std::optional<Interruption> interruption_;
};

}  // namespace gpl::attempt
