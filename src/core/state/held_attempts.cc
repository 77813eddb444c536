#include "gpl/core/held_attempts.h"

#include <algorithm>
#include <cassert>
#include <utility>

namespace gpl {
namespace {

Moment before(Moment at, Duration time) { return at + milliseconds(-time.count_ms); }

}  // namespace

HeldAttempts::HeldAttempts(KeepingTimes times) : times_(times) {
  assert(times.silence.count_ms + times.grace.count_ms + times.kill_time.count_ms <
         shortest_lease.count_ms);
}

void HeldAttempts::current(Moment now, Moment at) {
  note_outlived(now);
  current_ = std::max(current_.value_or(at), at);
}

std::optional<Moment> HeldAttempts::may_begin(Moment now, const Fence& fence,
                                              const Fence* after) const {
  if (!current_ || now >= *current_ + times_.silence) return std::nullopt;
  if (awaits_grant(fence) || !has_slot(fence)) return std::nullopt;
  if (const auto own = held_.find(fence); own != held_.end() && is_at_mark(fence, own->second))
    return std::nullopt;
  for (auto other = held_.lower_bound(Fence{fence.epoch, fence.attempt, TaskId{0}});
       other != held_.end() && other->first.placing() == fence.placing(); ++other) {
    if (other->first == fence || (after != nullptr && other->first == *after)) continue;
    if (other->first < fence || other->second.begun) return std::nullopt;
  }
  return *current_ + times_.silence;
}

PlacingName HeldAttempts::slot_of(const Fence& fence) const {
  const auto held = held_.find(fence);
  return held != held_.end() && held->second.slot != AttemptId{}
             ? PlacingName{fence.epoch, held->second.slot}
             : fence.placing();
}

bool HeldAttempts::holds_any_of(const PlacingName& placing) const {
  const auto held = held_.lower_bound({placing.epoch, placing.attempt, TaskId{0}});
  return held != held_.end() && held->first.placing() == placing;
}

bool HeldAttempts::is_assigned_ahead(const Fence& fence) const {
  return slot_of(fence) != fence.placing();
}

bool HeldAttempts::has_slot(const Fence& fence) const {
  const auto slot = slots_.find(slot_of(fence));
  if (slot == slots_.end()) return true;
  if (slot->first != fence.placing() && holds_any_of(slot->first)) return false;
  return std::ranges::none_of(slot->second, [&](const Fence& other) {
    return other < fence || (other != fence && held_.at(other).begun);
  });
}

std::vector<Fence> HeldAttempts::firsts_in_slots() const {
  std::vector<Fence> firsts;
  firsts.reserve(slots_.size());
  for (const auto& [name, members] : slots_) firsts.push_back(*members.begin());
  return firsts;
}

bool HeldAttempts::has_successor(const Fence& fence) const {
  const auto slot = slots_.find(slot_of(fence));
  return slot != slots_.end() && fence < *slot->second.rbegin();
}

bool HeldAttempts::awaits_grant(const Fence& fence) const {
  const auto held = held_.find(fence);
  return held != held_.end() && held->second.needs_grant && !granted_.contains(fence);
}

std::optional<Fence> HeldAttempts::successor_awaiting_grant(const Fence& fence) const {
  if (!has_successor(fence)) return std::nullopt;
  const Fence& next = *slots_.at(slot_of(fence)).upper_bound(fence);
  return awaits_grant(next) ? std::optional(next) : std::nullopt;
}

void HeldAttempts::begins(const Fence& fence) {
  if (const auto held = held_.find(fence); held != held_.end()) held->second.begun = true;
}

void HeldAttempts::add(const Fence& fence, const JobDescription& job, AttemptId slot,
                       StartGate gate) {
  inherit(fence, job, std::nullopt, slot);
  held_.at(fence).needs_grant = gate == StartGate::grant;
  held_.at(fence).needs_mark = slot != AttemptId{}
                                   ? gate == StartGate::watermark
                                   : tasks_of(job.shape).count() > 1 && !is_gang(job);
}

void HeldAttempts::remove(const Fence& fence) {
  if (const auto slot = slots_.find(slot_of(fence)); slot != slots_.end()) {
    slot->second.erase(fence);
    if (slot->second.empty()) slots_.erase(slot);
  }
  held_.erase(fence);
}

void HeldAttempts::inherit(const Fence& fence, const JobDescription& job,
                           std::optional<Instant> started_at, AttemptId slot) {
  remove(fence);
  Held held;
  held.slot = slot;
  if (slot != AttemptId{}) slots_[{fence.epoch, slot}].insert(fence);
  if (job.on_loss == OnLoss::retry) held.lease = effective_lease(job.lease);
  held.tolerates_loss = job.on_loss != OnLoss::wait;
  held.started_at = started_at;
  held.begun = started_at.has_value();
  held_.insert_or_assign(fence, held);
}

void HeldAttempts::started(const Fence& fence, Instant at) {
  const auto held = held_.find(fence);
  if (held == held_.end()) return;
  held->second.begun = true;
  held->second.started_at = at;
}

bool HeldAttempts::end(const Fence& fence) {
  const auto held = held_.find(fence);
  if (held == held_.end() || held->second.ending != Ending::no) return false;
  held->second.ending = Ending::asked;
  return true;
}

/// Nothing when it has no lease, or no peer has said anything yet.
std::optional<Moment> HeldAttempts::over_at(const Held& held) const {
  if (!held.lease || !current_) return std::nullopt;
  return *current_ + *held.lease;
}

/// Without a word of a peer it may be.
bool HeldAttempts::is_over(Moment now, const Held& held) const {
  if (!held.lease) return false;
  return !current_ || *over_at(held) <= now;
}

/// A later word does not undo it.
void HeldAttempts::note_outlived(Moment now) {
  for (auto& [fence, held] : held_)
    if (held.started_at && is_over(now, held)) held.outlived = true;
}

std::optional<Moment> HeldAttempts::kill_at(const Fence& fence) const {
  const auto held = held_.find(fence);
  const std::optional<Moment> over = held != held_.end() ? over_at(held->second) : std::nullopt;
  return over ? std::optional(before(*over, times_.kill_time)) : std::nullopt;
}

std::vector<EndProcesses> HeldAttempts::end_leases(Moment now) {
  note_outlived(now);
  std::vector<EndProcesses> due;
  for (auto& [fence, held] : held_) {
    const std::optional<Moment> over = over_at(held);
    // What has not begun needs a word of the peer to begin.
    if (!over || !held.started_at || held.is_lease_enforced) continue;
    const Moment kill_at = before(*over, times_.kill_time);
    if (now < before(kill_at, times_.grace)) continue;
    if (held.ending == Ending::no) held.ending = Ending::lease_over;
    held.is_lease_enforced = true;
    due.push_back({fence, std::clamp(kill_at - now, milliseconds(0), times_.grace)});
  }
  return due;
}

EndedAttempt HeldAttempts::ended(const Clocks& clocks, const Fence& fence, Outcome outcome) {
  const auto entry = held_.find(fence);
  const Held held = entry == held_.end() ? Held{} : entry->second;
  if (held.needs_mark && held.begun) {
    Row& row = rows_[slot_of(fence)];
    ++row.ended;
    row.runs_ahead = held.tolerates_loss ||
                     (held.started_at && is_short_beside_sync(clocks.at - *held.started_at));
  }
  remove(fence);
  switch (held.ending) {
    case Ending::no:
      break;
    case Ending::asked:
      if (!requests_requeue(outcome)) outcome = cancelled_by(outcome);
      break;
    case Ending::lease_over:
      outcome = Lost{"its peer lost contact with the leader and stopped it when its lease expired"};
      break;
  }
  const bool outlived = held.started_at && (held.outlived || is_over(clocks.now, held));
  return {fence, held.started_at, std::move(outcome), clocks.at, outlived};
}

bool HeldAttempts::is_at_mark(const Fence& fence, const Held& held) const {
  if (!held.needs_mark) return false;
  if (held.slot == AttemptId{}) return fence.task >= row_of(fence.placing()).mark;
  return fence.attempt.value >= row_of({fence.epoch, held.slot}).mark.value;
}

/// A sync before each such task would about halve the array's rate. The fastest sync counts,
/// because a busy CPU delays many of them. One of less than a millisecond counts as 0.
bool HeldAttempts::is_short_beside_sync(Duration run_time) const {
  return !sync_times_.empty() && run_time.count_ms < 2 * std::ranges::min(sync_times_).count_ms;
}

HeldAttempts::Row HeldAttempts::row_of(const PlacingName& placing) const {
  const auto row = rows_.find(placing);
  return row != rows_.end() ? row->second : Row();
}

std::vector<Fence> HeldAttempts::next_marks() const {
  std::map<PlacingName, TaskId> turns;
  for (const auto& [fence, held] : held_)
    if (held.needs_mark && held.slot == AttemptId{}) turns.try_emplace(fence.placing(), fence.task);
  // Orders may overtake each other.
  for (const auto& [fence, held] : held_)
    if (const auto turn = turns.find(fence.placing()); held.begun && turn != turns.end())
      turn->second = std::max(turn->second, fence.task);
  std::vector<Fence> marks;
  for (const auto& [placing, turn] : turns) {
    const Row row = row_of(placing);
    const TaskId mark{turn.value +
                      (row.runs_ahead ? 2 * std::max<std::uint64_t>(row.ended, 1) : 1)};
    if (mark > row.mark) marks.push_back({placing.epoch, placing.attempt, mark});
  }
  for (const auto& [slot, members] : slots_) {
    // An inherited attempt has no gate, and a mark must not claim that ungated calls never started.
    if (std::ranges::none_of(members, [&](const Fence& each) { return held_.at(each).needs_mark; }))
      continue;
    const Row row = row_of(slot);
    const std::uint64_t wanted = 2 * std::max<std::uint64_t>(row.ended, 1);
    const std::uint64_t present = std::min<std::uint64_t>(wanted, members.size());
    const Fence& last = *std::next(members.begin(), static_cast<std::ptrdiff_t>(present - 1));
    // Jobs that are yet to arrive have higher numbers.
    const TaskId mark{last.attempt.value + 1 + wanted - present};
    if (mark > row.mark) marks.push_back({slot.epoch, slot.attempt, mark});
  }
  return marks;
}

/// A row that is dropped is as a new one: nothing of it begins before the next mark.
void HeldAttempts::marked(const std::vector<Fence>& marks, Duration sync_time) {
  constexpr std::size_t max_sync_times = 32;
  sync_times_.push_back(sync_time);
  if (sync_times_.size() > max_sync_times) sync_times_.pop_front();
  std::erase_if(rows_, [&](const auto& row) {
    return !holds_any_of(row.first) && !slots_.contains(row.first);
  });
  for (auto& [placing, row] : rows_) row.ended = 0;
  for (const Fence& mark : marks) rows_[mark.placing()].mark = mark.task;
}

std::vector<Fence> HeldAttempts::awaiting_marks() const {
  std::vector<Fence> awaiting = firsts_in_slots();
  std::erase_if(awaiting, [&](const Fence& fence) { return !is_at_mark(fence, held_.at(fence)); });
  std::optional<PlacingName> before;
  for (const auto& [fence, held] : held_)
    if (held.slot == AttemptId{} && std::exchange(before, fence.placing()) != fence.placing() &&
        is_at_mark(fence, held))
      awaiting.push_back(fence);
  return awaiting;
}

std::optional<Moment> HeldAttempts::wake_at() const {
  std::optional<Moment> wake;
  for (const auto& [fence, held] : held_) {
    const std::optional<Moment> over = over_at(held);
    if (!over || !held.started_at || held.is_lease_enforced) continue;
    const Moment at =
        before(*over, milliseconds(times_.grace.count_ms + times_.kill_time.count_ms));
    wake = std::min(wake.value_or(at), at);
  }
  return wake;
}

}  // namespace gpl
