#include "peer/output/array_follower.h"

#include <utility>

#include "peer/parts.h"

namespace gpl::peer {
namespace {

constexpr std::size_t most_open = 256;  // streams: each has files open

}  // namespace

ArrayFollower::ArrayFollower(Parts& parts, wire::Follow question, bool is_for_a_peer,
                             std::function<void(wire::Answer)> answer)
    : parts_(parts),
      question_(std::move(question)),
      is_for_a_peer_(is_for_a_peer),
      answer_(std::move(answer)) {
  for (const wire::Position& position : question_.from)
    from_[{position.task, position.attempt, position.stream}] = position.offset;
  attached_ = question_.attached && question_.live;
  if (attached_) parts_.watch->attach(question_.job);
  if (attached_ && is_for_a_peer_) ++parts_.far_followers;
}

ArrayFollower::~ArrayFollower() {
  open_.clear();
  if (!attached_) return;
  if (is_for_a_peer_) --parts_.far_followers;
  parts_.watch->detach(question_.job);
  // Its client is not gone: it has all that there is here.
  if (finished_ && !has_told_the_end_) parts_.watch->forget(question_.job);
}

void ArrayFollower::start() {
  news_ = parts_.news->subscribe(question_.job, [this] { advance(); });
  advance();
}

void ArrayFollower::advance() {
  if (finished_ || std::exchange(advancing_, true)) return;
  open_more();
  give();
  open_more();
  advancing_ = false;
  if (!is_over()) return;
  finished_ = true;
  has_told_the_end_ =
      question_.live && have_ended(parts_.consensus->state(), question_.job, question_.tasks);
  if (has_told_the_end_)
    answer_(end_of(*parts_.consensus->state(), question_.job, question_.tasks));
  else
    answer_(wire::Done{});
}

/// Those that have come since, oldest first.
void ArrayFollower::open_more() {
  while (open_.size() < most_open) {
    const LocalAttempt* attempt = parts_.attempts->next_by_age(question_.job, seen_);
    if (attempt == nullptr) return;
    seen_ = attempt->serial;
    if (question_.tasks && !question_.tasks->contains(attempt->task)) continue;
    const bool is_silent = attempt->output_complete && attempt->outcome &&
                           attempt->out_bytes == 0 && attempt->err_bytes == 0;
    if (is_silent) continue;
    const wire::FollowAttempt asked = question_for(*attempt);
    open_.emplace(attempt->fence, std::make_unique<Open>(parts_, window_, *attempt, asked));
  }
}

wire::FollowAttempt ArrayFollower::question_for(const LocalAttempt& attempt) const {
  const auto had = [&](wire::OutputStream stream) {
    const auto at = from_.find({attempt.task, attempt.fence.attempt, stream});
    return first_wanted(parts_, question_, attempt.fence, stream,
                        at == from_.end() ? 0 : at->second);
  };
  return {attempt.fence,
          question_.job,
          attempt.task,
          had(wire::OutputStream::out),
          had(wire::OutputStream::err),
          attached_};
}

/// What cannot be read any more was discarded.
void ArrayFollower::give() {
  std::erase_if(open_, [&](const auto& entry) {
    const auto& [fence, open] = entry;
    const LocalAttempt* attempt = parts_.attempts->find(fence);
    if (!open->stream.give(answer_).ok() || attempt == nullptr || open->stream.drained())
      return true;
    // Only what there is now was asked for; the keeper tells how much that is.
    return !question_.live && window_.room() > 0 && attempt->tellings > open->tellings_before;
  });
}

bool ArrayFollower::is_over() const {
  if (!open_.empty() || !parts_.attempts->complete()) return false;
  if (!question_.live) return true;
  return have_ended(parts_.consensus->state(), question_.job, question_.tasks) ||
         (is_for_a_peer_ && parts_.is_drained());
}

void ArrayFollower::taken(std::uint64_t bytes) {
  window_.taken(bytes, [this](const Fence& attempt, wire::OutputStream stream, std::uint64_t end) {
    const auto open = open_.find(attempt);
    if (open != open_.end()) open->second->stream.was_given(stream, end);
  });
  advance();
}

}  // namespace gpl::peer
