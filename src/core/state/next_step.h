#pragma once

#include <cstdint>
#include <optional>

#include "gpl/core/cluster_state.h"

/// The rules for retries, preemption and loss, as pure functions.
namespace gpl {

/// How an attempt that nobody has cancelled ended.
struct AttemptEnd {
  Outcome outcome;
  bool was_interrupted = false;       ///< it was stopped in order to be queued again
  bool has_started = false;           ///< a lost attempt is known to have started
  bool has_failed_too_often = false;  ///< its job has reached --max-failures
};

struct NextStep {
  std::optional<Outcome> outcome;  ///< the task's final outcome; unset if it is queued again
  RetriedTasks attempts = {};      ///< then: the counts that include this attempt
  Instant from = {};               ///< and the earliest start of the next one
};

/// Decides whether a task or a gang ends or runs again, given the counts of its earlier attempts.
NextStep next_step(const JobRecord& job, const AttemptEnd& end, RetriedTasks attempts, Instant now);

/// Returns the end of the pause after this many attempts, of which the last had this outcome.
Instant retry_time(Instant now, std::uint32_t attempts, const Outcome& outcome);

inline bool is_success(const Outcome& outcome) { return outcome == Outcome{Exited{0}}; }
/// An actor's `restarts`, which are its retries, decide whether it is rebuilt.
bool follows_restarts(const JobRecord& job);
/// Under `gpl run`, --preemptible and pools take precedence over --no-requeue.
bool ends_if_preempted(const JobRecord& job);

}  // namespace gpl
