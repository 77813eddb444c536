#include "gpl/client/deadlock_watch.h"

#include <algorithm>
#include <utility>

namespace gpl::client {
namespace {

constexpr Duration min_deadlock_interval = milliseconds(250);
constexpr Duration max_deadlock_interval = seconds(2);

}  // namespace

void DeadlockWatch::set_awaited(bool is_awaited) {
  if (std::exchange(is_awaited_, is_awaited) == is_awaited) return;
  was_deadlocked_ = false;
  interval_ = min_deadlock_interval;
  if (!is_marking_) step_after(is_awaited ? min_deadlock_interval : Duration{});
}

void DeadlockWatch::step_after(Duration delay) {
  timer_ = session_.loop().after(delay, [this] { step(); });
}

void DeadlockWatch::step() {
  if (is_marked_ == is_awaited_) {
    if (is_awaited_)
      request_ = session_.ask(wire::AskExplanation{call_, {}},
                              [this](wire::Answer&& response) { on_explanation(response); });
    return;
  }
  JobChange change;
  change.is_awaited->emplace(is_awaited_);
  is_marking_ = true;
  request_ = session_.ask(wire::ModifyJob{call_, change}, [this](wire::Answer&& response) {
    is_marking_ = false;
    // The cluster may be unable to commit.
    if (std::holds_alternative<wire::Refused>(response)) return step_after(seconds(30));
    is_marked_ = !is_marked_;
    step_after({});
  });
}

void DeadlockWatch::on_explanation(const wire::Answer& response) {
  if (!is_awaited_) return;
  const auto* explained = std::get_if<wire::Explained>(&response);
  const bool is_deadlocked = explained != nullptr && *explained->explanation.is_deadlocked;
  // A verdict counts the second time, because another caller may just have stopped waiting.
  if (std::exchange(was_deadlocked_, is_deadlocked) && is_deadlocked)
    return on_deadlock_(headline_without_verdict(explained->explanation));
  step_after(is_deadlocked ? min_deadlock_interval : interval_);
  interval_ = std::min(max_deadlock_interval, milliseconds(interval_.count_ms * 5 / 4));
}

}  // namespace gpl::client
