#include "gpl/core/call_grants.h"

#include <algorithm>
#include <utility>

#include "core/place/assign_ahead.h"

namespace gpl {
namespace {

/// A worker that is alive has run or returned a call well before this.
constexpr Duration call_overdue_after = seconds(2);
static_assert(call_overdue_after < recall_grace);
constexpr std::size_t max_reports_for_worker = 256;

command::Report report_for_worker(const PlacedTasks& placed, const EndedAttempt& ended,
                                  Instant now) {
  TasksEnd end{placed.tasks.front(), ended.outcome};
  end.began = true;
  end.results->has_output = true;
  // The worker's clock may be wrong.
  const Instant began_at = std::max(placed.placed_at, std::min(*ended.started_at, now));
  return {placed.name, {std::move(end)}, began_at, {}, now};
}

}  // namespace

bool is_ahead_by_default(const JobDescription& job) {
  return *job.caller_site != CallerSite::none && job.on_loss == OnLoss::wait && !*job.assigns_ahead;
}

StartGate start_gate_of(const JobRecord& job, PeerId worker) {
  if (!is_ahead_by_default(*job.description)) return StartGate::watermark;
  return job.submitter.peer == worker ? StartGate::none : StartGate::grant;
}

bool is_queued_call(const JobRecord& job, const PlacedTasks& placed) {
  return is_ahead_by_default(*job.description) && waits_in_slot(placed) && !placed.begun;
}

bool is_queued_call(const ClusterState& state, const JobRecord& job) {
  return job.under_way_count == 1 && is_ahead_by_default(*job.description) &&
         is_queued_call(job, *state.find_placed(state.placed_of(job.id).front()));
}

void CallGrants::applied(Moment now, const ClusterState& state, const Applied& result,
                         bool is_current) {
  was_current_ = was_current_ || is_current;
  add(now, state, result.placed);
  if (!result.placed.empty()) latest_ = std::max(latest_, {state.epoch(), result.placed.back()});
}

void CallGrants::restored(Moment now, const ClusterState& state) {
  for (const PeerId peer : state.peers()) add(now, state, state.placed_on(peer));
  latest_ = std::max(latest_, {state.epoch(), AttemptId{state.next_attempt().value - 1}});
}

void CallGrants::add(Moment now, const ClusterState& state,
                     const std::vector<AttemptId>& assignments) {
  for (const AttemptId id : assignments) {
    const PlacedTasks* placed = state.find_placed(id);
    if (placed == nullptr || !was_current_ || placed->name <= latest_ || placed->slot.is_default())
      continue;
    const JobRecord& job = *state.find_job(placed->job);
    if (job.submitter.peer == self_ && start_gate_of(job, placed->peer) == StartGate::grant)
      calls_.emplace(placed->name, Call{now + call_overdue_after});
  }
}

/// The skipped call would get the slot in the log, so the worker's loss could cost two.
bool CallGrants::skips_a_call(const ClusterState& state, const PlacedTasks& ended,
                              const PlacedTasks& next) const {
  return std::any_of(calls_.upper_bound(ended.name), calls_.find(next.name), [&](const auto& each) {
    const PlacedTasks* other = state.find_placed(each.first.attempt);
    return other != nullptr && *other->slot == *next.slot && other->cancelled.empty();
  });
}

bool CallGrants::grant(const Clocks& clocks, const ClusterState& state, const EndedAttempt& ended,
                       const Fence& next, const std::function<bool()>& store_output) {
  const PlacedTasks* before = state.find_under_way(ended.fence);
  const PlacedTasks* placed = state.find_under_way(next);
  const auto call = calls_.find(next.placing());
  if (before == nullptr || placed == nullptr || call == calls_.end() ||
      before->slot_name() != placed->slot_name() || before->name >= placed->name ||
      !ended.started_at || !std::holds_alternative<Exited>(ended.outcome) ||
      !validate(ended.outcome).ok())
    return false;
  const JobRecord& job = *state.find_job(placed->job);
  const std::int32_t priority = job.description->priority;
  if (call->second.decision == Decision::recalled || job.held || !placed->cancelled.empty() ||
      priority != state.find_job(before->job)->description->priority ||
      skips_a_call(state, *before, *placed) ||
      has_rival(state, job, {priority, JobId{}}, placed->peer, clocks.at) || !store_output())
    return false;
  call->second.decision = Decision::granted;
  calls_[ended.fence.placing()] = {clocks.now + call_overdue_after, Decision::granted, ended};
  return true;
}

std::vector<Command> CallGrants::settle(const Clocks& clocks, const ClusterState& state,
                                        const std::function<bool(const Fence&)>& is_durable) {
  const auto find = [&](const PlacingName& name) {
    return state.find_under_way({name.epoch, name.attempt, TaskId{}});
  };
  // A reopened log may not have reached an assignment yet.
  std::erase_if(calls_, [&](const auto& each) {
    return each.first < PlacingName{state.epoch(), state.next_attempt()} &&
           find(each.first) == nullptr;
  });
  command::RecallCalls recall{{}, clocks.at};
  std::vector<Command> commands;
  for (auto& [name, call] : calls_) {
    const PlacedTasks* placed = find(name);
    if (placed == nullptr || clocks.now < call.due) continue;
    if (call.decision != Decision::granted && waits_in_slot(*placed) &&
        recall.calls.size() < command::RecallCalls::max_calls) {
      call.decision = Decision::recalled;
      recall.calls.push_back(name);
    }
    if (call.ended && commands.size() < max_reports_for_worker && is_durable(call.ended->fence))
      commands.emplace_back(report_for_worker(*placed, *call.ended, clocks.at));
  }
  if (!recall.calls.empty()) commands.emplace(commands.begin(), std::move(recall));
  return commands;
}

}  // namespace gpl
