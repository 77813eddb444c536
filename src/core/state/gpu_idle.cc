#include "gpl/core/gpu_idle.h"

#include <algorithm>

#include "gpl/core/members.h"
#include "gpl/core/text.h"

namespace gpl {
namespace {

using IdleStage = GpuIdleness::Stage;

constexpr Duration max_idle_sample_gap = seconds(10);
constexpr Duration max_idle_notice = seconds(60);

/// A card's load says nothing about one of its MIG slices. On a shared card, any load may be this
/// attempt's.
bool are_gpus_idle(const Allocation& allocation, const GpuIdleWatch::Loads& loads) {
  return std::ranges::all_of(allocation.devices, [&](const DeviceClaim& claim) {
    const auto load = loads.find(device_id(claim.device.kind, claim.device.index));
    return claim.device.slice.empty() && load != loads.end() && load->second <= max_idle_percent;
  });
}

}  // namespace

bool is_past_idle_limit(const ClusterState& state, const PlacedTasks& placed) {
  const auto is_past = [&](const PlacedTasks& node) {
    return node.idleness->stage != IdleStage::active && !*node.is_preempted &&
           node.cancelled.empty() && !state.find_peer(node.peer)->down_at;
  };
  return std::ranges::all_of(state.placed_with(placed),
                             [&](AttemptId id) { return is_past(*state.find_placed(id)); });
}

std::string format_idleness(const ClusterState& state, const PlacedTasks& placed) {
  const auto& [stage, limit, waiter] = *placed.idleness;
  if (stage != IdleStage::stopping && !is_past_idle_limit(state, placed)) return "";
  return "GPUs idle for over " + format_duration(limit) +
         (stage == IdleStage::idle     ? ", stops if another job needs them"
          : stage == IdleStage::warned ? ", about to stop for " + name_of_job(waiter)
                                       : ", stopping for " + name_of_job(waiter));
}

std::string format_timeout(const TimedOut& outcome) {
  if (outcome.is_time_limit()) return "time limit reached";
  if (!outcome.stall_limit.is_default())
    return "stalled, with no output or file written for " + format_duration(*outcome.stall_limit);
  if (*outcome.eviction == EvictionCause::drain) return "its machine was drained";
  if (*outcome.eviction == EvictionCause::maintenance) return "its machine was due for maintenance";
  return "GPU idle limit of " + format_duration(*outcome.gpu_idle_limit) +
         " reached while another job waited";
}

std::string timeout_reason(const TimedOut& outcome) {
  if (outcome.is_time_limit()) return "";
  if (!outcome.eviction.is_default()) return std::string(enumerator_name(*outcome.eviction));
  return outcome.stall_limit.is_default() ? "GPU idle limit" : "stall limit";
}

/// Returns nothing for an assignment that has no limit now. A worker soon gives back the tasks and
/// jobs that wait behind a long one, and the count starts then.
std::optional<Duration> GpuIdleWatch::limit_of(const ClusterState& state,
                                               const PlacedTasks& placed) const {
  if (placed.allocation.devices.empty() || !placed.begun ||
      placed.tasks.front().first != placed.tasks.back().last || state.count_behind(placed, 1) > 0)
    return std::nullopt;
  const JobDescription& job = *state.find_job(placed.job)->description;
  if (is_service(job)) return std::nullopt;
  // Its own job waits for the card.
  if (is_build(job)) return std::nullopt;
  const std::optional<Duration>& own = *job.gpu_idle_limit;
  if (own && worker_limit_) return std::min(*own, *worker_limit_);
  return own ? own : worker_limit_;
}

GpuIdleWatch::Actions GpuIdleWatch::step(const ClusterState& state, const Clocks& clocks,
                                         const Loads& loads) {
  Actions actions;
  std::map<PlacingName, IdlePeriod> before = std::exchange(periods_, {});
  if (clocks.now - std::exchange(sampled_at_, clocks.now) > max_idle_sample_gap) before.clear();
  std::optional<std::map<AttemptId, JobId>> stops;
  for (const AttemptId id : state.placed_on(self_)) {
    const PlacedTasks& placed = *state.find_placed(id);
    if (*placed.is_preempted || !placed.cancelled.empty()) continue;
    GpuIdleness wanted;
    if (const std::optional<Duration> limit = limit_of(state, placed);
        limit && are_gpus_idle(placed.allocation, loads)) {
      IdlePeriod& period = periods_[placed.name];
      period = before.try_emplace(placed.name, IdlePeriod{clocks.now}).first->second;
      if (clocks.now - period.since >= *limit) wanted = {IdleStage::idle, *limit};
      if (wanted.stage == IdleStage::idle && is_past_idle_limit(state, placed)) {
        if (!stops) stops = plan_idle_stops(state, clocks.at);
        if (stops->contains(id)) wanted = {IdleStage::warned, *limit, stops->at(id)};
        // The first node acts for a whole gang.
        if (state.placed_with(placed).front() == id)
          warn_or_stop(placed, clocks.now, period, wanted, actions);
      }
      if (wanted.stage == IdleStage::idle) period.stop_at.reset();
    }
    if (wanted != *placed.idleness) actions.reports.push_back({placed.name, wanted, clocks.at});
  }
  return actions;
}

void GpuIdleWatch::warn_or_stop(const PlacedTasks& placed, Moment now, IdlePeriod& period,
                                GpuIdleness& wanted, Actions& actions) {
  const auto warn = [&](const std::string& consequence) {
    period.is_announced = true;
    actions.warnings.emplace_back(placed.attempt_at(placed.tasks.front().first),
                                  name_of_job(placed.job) + " has not used its GPUs for " +
                                      format_duration(wanted.limit) + ", its GPU idle limit. " +
                                      consequence);
  };
  if (wanted.stage == IdleStage::idle) {
    if (!period.is_announced) warn("It will be stopped if another job needs them");
  } else if (!period.stop_at) {
    const Duration notice = std::min(wanted.limit, max_idle_notice);
    period.stop_at = now + notice;
    warn("Unless it uses them within " + format_duration(notice) + ", it is stopped for " +
         name_of_job(wanted.waiter));
  } else if (now >= *period.stop_at && placed.idleness->stage == IdleStage::warned) {
    wanted.stage = IdleStage::stopping;
  }
}

}  // namespace gpl
