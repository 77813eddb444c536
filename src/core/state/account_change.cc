#include "core/state/account_change.h"

#include <algorithm>
#include <utility>
#include "core/state/gang_change.h"
#include "gpl/core/fair_share.h"
#include "gpl/core/service.h"
#include "gpl/core/text.h"

namespace gpl {
namespace {

void charge_owner(State& state, const PlacedTasks& placed) {
  if (!state.rules.has_no_accounts) state.accounts.charge(person_of(*state.jobs.find(placed.job)));
}

}  // namespace

Status apply(State& state, const command::SetQuota& set, Effect& effect) {
  const Result<bool> changed = state.accounts.change_quota(set.change);
  if (!changed.ok()) return changed.error();
  effect.changed = changed.value();
  return success();
}

Status apply(State& state, const command::UsageTick& tick, Effect&) {
  if (tick.elapsed < Duration{} || tick.elapsed > command::UsageTick::max_elapsed)
    return Error{Code::invalid, "the elapsed time of a usage tick is out of range"};
  state.accounts.tick(tick.at, tick.elapsed, !state.rules.has_no_usage_gaps);
  return success();
}

Status apply(State& state, const command::AddGpuTime& add, Effect&) {
  if (add.jobs.size() > command::AddGpuTime::max_jobs)
    return Error{Code::too_large, "too many jobs in a report of GPU time"};
  for (const auto& [id, time] : add.jobs)
    if (const JobRecord* job = state.jobs.find(id);
        job != nullptr && std::ranges::count(*job->attempt_peers, add.peer, &JobWorker::id) > 0)
      state.accounts.add_gpu_time(person_of(*job), time);
  return success();
}

Status apply(State& state, const command::Preempt& preempt, Effect& effect) {
  const PlacedTasks* placed = find_placing(state, preempt.placing);
  effect.changed = placed != nullptr && !*placed->is_preempted;
  if (!effect.changed) return success();
  const JobRecord& job = *state.jobs.find(placed->job);
  const bool is_ephemeral = state.roster->is_ephemeral(placed->peer);
  if (!*job.description->preemptible && (!is_ephemeral || is_service(*job.description)))
    return Error{Code::invalid, name_of_job(job.id) + " is not preemptible"};
  // An ephemeral worker stops its node first, so another node may already have failed for that
  // reason.
  if (const GangTry* gang = job.gang_at(placed->tasks.front().first);
      gang != nullptr && gang->failure && is_ephemeral &&
      (std::holds_alternative<Exited>(*gang->failure) ||
       std::holds_alternative<Signalled>(*gang->failure)))
    write_gang(state, *placed).was_refused = true;
  for (const AttemptId id : placed_with(state, *placed)) state.placed.write(id).is_preempted = true;
  return success();
}

Status apply(State& state, const command::FreeResources& release, Effect& effect) {
  const PlacedTasks* found = find_placing(state, release.placing);
  effect.changed = found != nullptr && !*found->freed && found->slot.is_default() &&
                   count_in_slot_after(state, *found, 1) == 0;
  if (!effect.changed) return success();
  if (is_service(*state.jobs.find(found->job)->description))
    return Error{Code::invalid, "a replica keeps its resources for its successor"};
  std::optional<Instant> ended_at;
  if (release.delay > Duration{} && release.at > Instant{})
    ended_at = release.at + milliseconds(-release.delay.count_ms);

  PlacedTasks& placed = state.placed.write(release.placing.attempt);
  state.index.remove(placed);
  stop_charging(state, placed, ended_at);
  *placed.freed = std::exchange(placed.allocation, {});
  if (placed.idleness->stage != GpuIdleness::Stage::stopping) placed.idleness = GpuIdleness{};
  state.index.add(placed);
  return success();
}

Status check_caps(const State& state, const JobRecord& job, const ResourceAmounts& demand) {
  const std::string_view person = person_of(job);
  const ResourceAmounts caps = state.accounts.quota_of(person).caps;
  const ResourceAmounts used = state.accounts.use_of(person).regular;
  if (*job.description->preemptible || fits_caps(caps, used, demand)) return success();
  return Error{Code::busy, name_of_job(job.id) + " would exceed its owner's quota of " +
                               format_exceeded_cap(caps, used, demand)};
}

std::string person_of_service(const State& state, const command::Submit& submit) {
  std::string_view person = person_of(submit.submitter, submit.job);
  for_each_of(state.index.services, submit.job.spec.name, [&](JobId id) {
    if (const JobRecord* version = state.jobs.find(id); is_active_service(version))
      person = person_of(*version);
  });
  return std::string(person);
}

void extend_exclusive_allocation(State& state, PeerId peer) {
  const int offered = state.peers.find(peer)->offer.host.cpus;
  std::optional<AttemptId> exclusive;
  for_each_of(state.index.by_peer, peer, [&](AttemptId id) {
    const PlacedTasks& placed = *state.placed.find(id);
    if (*state.jobs.find(placed.job)->description->requirement.is_exclusive &&
        placed.allocation.cpus < offered && !*placed.freed)
      exclusive = id;
  });
  if (!exclusive) return;
  PlacedTasks& placed = state.placed.write(*exclusive);
  state.index.remove(placed);
  stop_charging(state, placed, std::nullopt);
  placed.allocation.cpus = offered;
  state.index.add(placed);
  start_charging(state, placed);
}

void index_use(State& state, const PlacedTasks& placed) {
  if (waits_in_slot(placed) || *placed.freed) return;
  const QueueName owner = queue_of(*state.jobs.find(placed.job));
  state.accounts.add_use(owner, amounts_of(placed.allocation));
  if (owner.is_preemptible) state.index.preemptible.insert(placed.name.attempt);
}

void start_charging(State& state, const PlacedTasks& placed) {
  charge_owner(state, placed);
  index_use(state, placed);
}

void stop_charging(State& state, const PlacedTasks& placed, std::optional<Instant> idle_since) {
  if (waits_in_slot(placed)) return;
  charge_owner(state, placed);
  if (idle_since && !state.rules.has_no_refunds)
    state.accounts.refund(person_of(*state.jobs.find(placed.job)), amounts_of(placed.allocation),
                          std::max(*idle_since, placed.placed_at));
  state.accounts.remove_use(queue_of(*state.jobs.find(placed.job)), amounts_of(placed.allocation));
  state.index.preemptible.erase(placed.name.attempt);
}

}  // namespace gpl
