#include "gpl/core/pool_controller.h"

#include <algorithm>
#include <utility>

#include "gpl/core/text.h"

namespace gpl {
namespace {

using EnginePhase = EngineAllocation::Phase;

/// A change can carry PoolRecord::max_error_bytes, and they have to fit one log entry.
constexpr std::size_t max_changes_per_entry = 12;
constexpr Duration min_poll_gap = seconds(5);
/// A short gap in the queue must not cost an allocation its place in the engine's queue.
constexpr Duration max_release_delay = seconds(10);
constexpr Duration worker_join_timeout = seconds(600);
constexpr Duration orphan_watch = seconds(600);

bool has_live_worker(const ClusterState& state, const PoolAllocation& allocation) {
  const PeerRecord* worker = state.find_peer(allocation.worker);
  return worker != nullptr && !worker->down_at;
}

std::string as_pool_status(const std::string& text) {
  std::string line(trimmed(text).substr(0, PoolRecord::max_status_bytes));
  std::ranges::replace(line, '\n', ' ');
  return line;
}

}  // namespace

PoolStep PoolController::next(const ClusterState& state, const PoolRecord& pool,
                              const std::function<PoolPlan()>& plan, Moment now) {
  if (now < resume_at_) return {};
  interval_ = pool.definition.poll_interval;
  if (poll_) take_poll(state, pool, now);
  if (changes_.empty()) follow_state(state, pool, now);
  if (state.find_pool(pool.id) == nullptr) changes_.clear();
  if (!changes_.empty()) return take_proposal();
  if (PoolStep step = engine_step(pool, now); step.kind != PoolStep::Kind::none) return step;
  if (!pool.is_removed) follow_plan(pool, plan(), now);
  return changes_.empty() ? PoolStep{} : take_proposal();
}

PoolStep PoolController::take_proposal() {
  const auto end = changes_.begin() +
                   static_cast<std::ptrdiff_t>(std::min(changes_.size(), max_changes_per_entry));
  PoolStep step{PoolStep::Kind::propose, {changes_.begin(), end}};
  changes_.erase(changes_.begin(), end);
  return step;
}

PoolStep PoolController::engine_step(const PoolRecord& pool, Moment now) {
  using Kind = PoolStep::Kind;
  // The engine keeps the proof of an end until the log has it.
  std::erase_if(to_clean_, [&](const PoolAllocation& each) {
    return std::ranges::count(pool.allocations, each.number, &PoolAllocation::number) > 0;
  });
  if (!to_clean_.empty()) return {Kind::clean_up, {}, std::exchange(to_clean_, {})};
  std::vector<PoolAllocation> to_cancel = std::exchange(orphans_, {});
  std::vector<PoolAllocation> sent;
  const PoolAllocation* to_submit = nullptr;
  for (const PoolAllocation& allocation : pool.allocations) {
    if (std::exchange(tracked_[allocation.number].needs_cancel, false))
      to_cancel.push_back(allocation);
    if (!unsent_.contains(allocation.ticket))
      sent.push_back(allocation);
    else if (to_submit == nullptr)
      to_submit = &allocation;
  }
  if (!to_cancel.empty()) return {Kind::cancel, {}, std::move(to_cancel)};
  if (to_submit != nullptr && !is_engine_in_doubt_ && now >= submit_at_) {
    submitting_ = *to_submit;
    return {Kind::submit, {}, {submitting_}, unsent_.at(submitting_.ticket)};
  }
  const bool has_to_poll = !sent.empty() || !polled_at_ || is_engine_in_doubt_ ||
                           !pool.engine_problem.empty() || now < watch_until_;
  return has_to_poll && now >= poll_at_ ? PoolStep{Kind::poll, {}, std::move(sent)} : PoolStep{};
}

void PoolController::follow_state(const ClusterState& state, const PoolRecord& pool, Moment now) {
  std::erase_if(tracked_, [&](const auto& entry) {
    return !std::ranges::binary_search(pool.allocations, entry.first, {}, &PoolAllocation::number);
  });
  std::erase_if(unsent_, [&](const auto& entry) {
    return std::ranges::count(pool.allocations, entry.first, &PoolAllocation::ticket) == 0;
  });
  const bool has_failed = pool.failures > failures_;
  if (std::exchange(failures_, pool.failures) != pool.failures)
    request_at_ = now + polls(std::int64_t{failures_} * failures_);
  for (const PoolAllocation& allocation : pool.allocations) {
    if (unsent_.contains(allocation.ticket)) {
      if (allocation.is_released || has_failed)
        changes_.emplace_back(pool_change::Finish{allocation.number, true, "withdrawn", ""});
      continue;
    }
    Tracked& tracked = tracked_[allocation.number];
    const bool is_ending =
        (allocation.is_released || allocation.has_started) && !has_live_worker(state, allocation);
    if (std::exchange(tracked.is_ending, is_ending) || !is_ending) continue;
    // A worker that has left exits by itself.
    if (allocation.worker == PeerId{} && !allocation.engine_id.empty()) tracked.needs_cancel = true;
    poll_soon(now);
  }
}

void PoolController::follow_plan(const PoolRecord& pool, const PoolPlan& plan, Moment now) {
  const Duration delay =
      pool.is_paused ? Duration{} : std::min(max_release_delay, pool.definition.idle_timeout);
  for (auto& [number, tracked] : tracked_) {
    std::optional<Moment>& since = tracked.unneeded_since;
    since = std::ranges::count(plan.to_release, number) > 0 ? std::optional(since.value_or(now))
                                                            : std::nullopt;
    if (since && now - *since >= delay)
      changes_.emplace_back(pool_change::ReleaseAllocation{number});
  }
  if (plan.to_request == 0 || !changes_.empty() || is_engine_in_doubt_ || now < request_at_) return;
  pool_change::Request request{pool.next_number, {}};
  while (request.tickets.size() < plan.to_request) {
    PoolTicket ticket = draw_ticket_();
    request.tickets.push_back(ticket.hash);
    unsent_[ticket.hash] = std::move(ticket.text);
  }
  changes_.emplace_back(std::move(request));
}

void PoolController::proposed(Moment now, const Status& result) {
  // The next poll or plan finds again whatever was not recorded.
  if (!result.ok()) resume_at_ = now + std::min(interval_, min_poll_gap);
}

void PoolController::submitted(Moment now, const EngineSubmission& result) {
  using Submit = EngineSubmission::Outcome;
  const auto observe = [&](const std::string& status) {
    if (std::string line = as_pool_status(status); line != submitting_.status)
      changes_.emplace_back(
          pool_change::Observe{submitting_.number, result.engine_id, std::move(line)});
  };
  if (result.outcome != Submit::postponed) unsent_.erase(submitting_.ticket);
  switch (result.outcome) {
    case Submit::accepted:
      poll_soon(now);
      return observe("submitted");
    case Submit::rejected:
      return finish(submitting_, true, "rejected", result.message);
    case Submit::postponed:
      submit_at_ = now + polls(2);
      return observe("postponed: " + result.message);
    case Submit::unknown:
      is_engine_in_doubt_ = true;
      tracked_[submitting_.number].error = result.message;
      poll_soon(now);
      return observe("unconfirmed: " + result.message);
  }
}

void PoolController::poll_soon(Moment now) {
  const Moment earliest = polled_at_.value_or(Moment{}) + std::min(interval_, min_poll_gap);
  const Moment soon = std::max(now + seconds(1), earliest);
  poll_at_ = poll_at_ <= now ? soon : std::min(poll_at_, soon);
}

void PoolController::polled(Moment now, Result<std::vector<EngineAllocation>> result) {
  polled_at_ = now;
  poll_at_ = now + interval_;
  is_engine_in_doubt_ = !result.ok();
  poll_ = std::move(result);
}

void PoolController::take_poll(const ClusterState& state, const PoolRecord& pool, Moment now) {
  const Result<std::vector<EngineAllocation>> poll = *std::exchange(poll_, std::nullopt);
  if (poll.ok() != pool.engine_problem.empty())
    changes_.emplace_back(
        pool_change::SetEngineProblem{poll.ok() ? "" : as_pool_status(poll.error().message)});
  if (!poll.ok()) return;
  std::map<std::uint64_t, const EngineAllocation*> present;
  for (const EngineAllocation& seen : poll.value()) {
    const auto own = std::ranges::find(pool.allocations, seen.number, &PoolAllocation::number);
    if (own != pool.allocations.end() &&
        (own->engine_id.empty() || own->engine_id == seen.engine_id)) {
      present.emplace(seen.number, &seen);
    } else if (own == pool.allocations.end() ? seen.number < pool.next_number
                                             : seen.phase == EnginePhase::pending) {
      // A higher number means that this peer's state lags.
      const bool is_over = seen.phase == EnginePhase::ended || seen.phase == EnginePhase::lost;
      (is_over ? to_clean_ : orphans_).push_back({seen.number, "", seen.engine_id});
      if (!is_over) watch_until_ = std::max(watch_until_, now + polls(3));
    }
  }
  for (const PoolAllocation& allocation : pool.allocations) {
    if (const auto seen = present.find(allocation.number); seen != present.end())
      take_present(state, allocation, *seen->second, now);
    else if (!unsent_.contains(allocation.ticket))
      take_absent(state, allocation, now);
  }
}

void PoolController::take_present(const ClusterState& state, const PoolAllocation& allocation,
                                  const EngineAllocation& seen, Moment now) {
  Tracked& tracked = tracked_[allocation.number];
  tracked.absent_since.reset();
  if (allocation.engine_id.empty()) tracked.error.clear();
  const bool is_live = has_live_worker(state, allocation);
  const std::string status = as_pool_status(seen.status);
  if (allocation.engine_id != seen.engine_id || allocation.status != status)
    changes_.emplace_back(pool_change::Observe{allocation.number, seen.engine_id, status});
  if (seen.phase == EnginePhase::ended || (seen.phase == EnginePhase::lost && !is_live)) {
    PoolAllocation named = allocation;
    named.engine_id = seen.engine_id;
    return finish(named, seen.phase == EnginePhase::ended, status, seen.log_tail);
  }
  const bool has_changed = std::exchange(tracked.phase, seen.phase) != seen.phase;
  if (has_changed || !tracked.stalled_since) tracked.stalled_since = now;
  if (has_changed && tracked.is_ending) poll_soon(now);
  if (is_live) return;
  if (allocation.is_released) tracked.needs_cancel = true;
  if (allocation.has_started || allocation.is_released) return;
  const Duration stalled_for = now - *tracked.stalled_since;
  if (seen.phase == EnginePhase::stuck && stalled_for >= polls(3))
    tracked.error = "cancelled because it was " + status;
  if (seen.phase == EnginePhase::running && stalled_for >= worker_join_timeout)
    tracked.error =
        "cancelled because no worker joined within " + format_duration(worker_join_timeout);
  tracked.needs_cancel = !tracked.error.empty();
}

void PoolController::take_absent(const ClusterState& state, const PoolAllocation& allocation,
                                 Moment now) {
  if (has_live_worker(state, allocation)) return;
  if (!allocation.engine_id.empty()) {
    // If the engine lists it again, it is cancelled as an orphan.
    if (!allocation.is_released) watch_until_ = std::max(watch_until_, now + polls(3));
    return finish(allocation, false, "gone", "");
  }
  Tracked& tracked = tracked_[allocation.number];
  if (!tracked.absent_since) tracked.absent_since = now;
  if (now - *tracked.absent_since < std::max(polls(2), min_poll_gap)) return;
  watch_until_ = now + orphan_watch;
  const bool was_interrupted = tracked.error.empty();
  finish(allocation, false, "not known to the engine", "");
  // A restart of this peer is not the pool's failure.
  if (was_interrupted) std::get<pool_change::Finish>(changes_.back()).error.clear();
}

void PoolController::finish(const PoolAllocation& allocation, bool is_confirmed,
                            const std::string& status, const std::string& log) {
  constexpr std::size_t max_log_bytes =
      PoolRecord::max_error_bytes - 4 * PoolRecord::max_status_bytes;
  std::string error;
  if (!allocation.has_started && !allocation.is_released) {
    error = name_of(allocation) + " is " + status;
    if (const std::string& cause = tracked_[allocation.number].error; !cause.empty())
      error += ": " + as_pool_status(cause);
    if (const std::string_view tail = trimmed(log); !tail.empty())
      error.append("\n").append(tail.substr(tail.size() - std::min(tail.size(), max_log_bytes)));
  }
  changes_.emplace_back(
      pool_change::Finish{allocation.number, is_confirmed, status, std::move(error)});
  to_clean_.push_back(allocation);
}

}  // namespace gpl
