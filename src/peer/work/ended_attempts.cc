#include "peer/work/ended_attempts.h"

#include <utility>

#include "gpl/posix/clock.h"
#include "peer/parts.h"

namespace gpl::peer {
namespace {

constexpr std::size_t attempts_a_turn = 100;  // each may cost some system calls

}  // namespace

void EndedAttempts::look() {
  due_.merge(parts_.attempts->take_changed_ends());
  due_.merge(later_);
  if (!next_turn_.pending()) look_at_some();
}

void EndedAttempts::look_at_all() {
  for (const Fence& fence : parts_.attempts->all()) due_.insert(due_.end(), fence);
  look();
}

void EndedAttempts::forgotten(JobId job) {
  for (const Fence& fence : parts_.attempts->of(job)) due_.insert(fence);
  if (!due_.empty() && !next_turn_.pending())
    next_turn_ = parts_.loop.after({}, [this] { look_at_some(); });
}

void EndedAttempts::look_at_some() {
  if (parts_.known_state() == nullptr || !parts_.attempts->complete()) return;
  for (std::size_t count = 0; count < attempts_a_turn && !due_.empty(); ++count)
    look_at(due_.extract(due_.begin()).value());
  if (!due_.empty()) next_turn_ = parts_.loop.after({}, [this] { look_at_some(); });
}

/// Not before the state is known: it tells which jobs are forgotten.
void EndedAttempts::look_at(const Fence& fence) {
  const ClusterState* state = parts_.known_state();
  const LocalAttempt* attempt = parts_.attempts->find(fence);
  if (attempt == nullptr) return;
  if (state == nullptr || !parts_.attempts->complete()) {
    later_.insert(fence);
    return;
  }
  const bool is_copy = attempt->ran_on != PeerId{};
  if (is_forgotten(*state, attempt->job)) {
    // The leader may not have heard of files that are kept here: they go when space is needed.
    if (is_copy || (attempt->outcome && !parts_.results->has(attempt->job, fence))) discard(fence);
    return;
  }
  if (!attempt->outcome || is_copy) return;
  const JobRecord* job = state->find_job(attempt->job);
  if (job == nullptr || !attempt->collected) later_.insert(fence);
  if (job == nullptr) return;
  // Its checkpoint is taken from `work` before the cluster hears of its end.
  if (job->description->checkpoint && state->find_under_way(fence) != nullptr) return;
  if (!attempt->collected && !collecting_.contains(fence)) collect(*attempt, *job->description);
  if (std::holds_alternative<Array>(job->description->shape)) drop_if_empty(fence);
}

/// There may be millions of tasks that write and make nothing: all of them is in the state.
void EndedAttempts::drop_if_empty(const Fence& fence) {
  const LocalAttempt* attempt = parts_.attempts->find(fence);
  if (attempt != nullptr && attempt->outcome_taken && attempt->collected &&
      attempt->output_complete && attempt->out_bytes == 0 && attempt->err_bytes == 0 &&
      !parts_.results->has(attempt->job, fence))
    discard(fence);
}

void EndedAttempts::collect(const LocalAttempt& attempt, const JobDescription& job) {
  const StagingMode mode = job.spec.staging;
  const Fence fence = attempt.fence;
  // Found before the keeper was connected anew.
  if (parts_.results->has(attempt.job, fence)) return parts_.attempts->collected(fence);
  if (mode != StagingMode::none && parts_.staging->made_nothing(fence))
    return parts_.attempts->collected(fence, true);
  collecting_.insert(fence);
  clearing_.insert(fence);
  parts_.staging->collect(
      attempt.job, attempt.task, fence, mode,
      [this, fence](Result<std::vector<wire::ResultFile>> files, const ContentId& copy) {
        if (!copy.empty()) parts_.keeper->send(wire::to_keeper::TakeCopy{fence, copy});
        found(fence, std::move(files));
      },
      [this, fence] { cleared(fence); }, job.tree.empty());
}

void EndedAttempts::found(const Fence& fence, Result<std::vector<wire::ResultFile>> files) {
  collecting_.erase(fence);
  if (!files.ok()) {
    // What it made stays where it is, and is looked for again.
    parts_.note(files.error().message);
    parts_.attempts->not_collected(fence, files.error());
    cleared(fence);
    later_.insert(fence);
    return;
  }
  const LocalAttempt* attempt = parts_.attempts->find(fence);
  if (attempt == nullptr) return;
  parts_.results->add(attempt->job, attempt->task, fence, std::move(files).value(),
                      posix::wall_clock());
  parts_.attempts->collected(fence);
}

/// Nothing but what is kept is left in its folder, which may go if it was to.
void EndedAttempts::cleared(const Fence& fence) {
  clearing_.erase(fence);
  if (to_discard_.erase(fence) > 0) discard(fence);
}

void EndedAttempts::discard(const Fence& fence) {
  if (parts_.mirrors->has(fence)) return parts_.mirrors->discard(fence);
  if (clearing_.contains(fence)) {
    to_discard_.insert(fence);
    return;
  }
  parts_.keeper->send(wire::to_keeper::Discard{fence});
  parts_.attempts->discarded(fence);
}

void EndedAttempts::delivered(const std::vector<Fence>& attempts) {
  delivered_.insert(delivered_.end(), attempts.begin(), attempts.end());
  while (delivered_.size() > most_kept_) {
    const Fence oldest = delivered_.front();
    delivered_.pop_front();
    const LocalAttempt* attempt = parts_.attempts->find(oldest);
    if (attempt != nullptr && attempt->collected && !parts_.watch->is_watched(oldest) &&
        !parts_.results->has(attempt->job, oldest))
      discard(oldest);
  }
}

}  // namespace gpl::peer
