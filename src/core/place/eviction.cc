#include "gpl/core/eviction.h"

#include <algorithm>

#include "gpl/core/held_attempts.h"
#include "gpl/core/worker.h"

namespace gpl {
namespace {

std::optional<Eviction> find_maintenance(const ClusterState& state, const PlacedTasks& placed,
                                         Instant now) {
  const AccessRule* first = nullptr;
  for (const AccessRule& rule : *state.find_peer(placed.peer)->rules)
    if (rule.is_maintenance() && !rule.has_ended(now) &&
        uses_place(placed.allocation, rule.device) && (first == nullptr || rule.from < first->from))
      first = &rule;
  if (first == nullptr) return std::nullopt;
  const JobDescription& job = *state.find_job(placed.job)->description;
  const Instant stop_at = first->from + milliseconds(-stop_time_of(job).count_ms);
  // A job whose time limit ends it in time keeps its own outcome. It gets its warning signal
  // anyway.
  const Duration lead = *job.spec.stop ? (*job.spec.stop)->lead : Duration{};
  const Instant started_at = placed.begun ? placed.begun->at : now;
  if (job.spec.time_limit && now <= first->from &&
      started_at + *job.spec.time_limit <= stop_at + lead)
    return std::nullopt;
  return Eviction{EvictionCause::maintenance, stop_at, first->by};
}

}  // namespace

bool uses_place(const Allocation& allocation, const std::string& device) {
  return device.empty() || std::ranges::any_of(allocation.devices, [&](const DeviceClaim& claim) {
           return device_id(claim.device.kind, claim.device.index) == device;
         });
}

Duration stop_time_of(const JobDescription& job, const ReplayRules& rules) {
  const Duration usual = rules.has_short_grace ? seconds(10) : KeepingTimes().longest_grace(job);
  const StopOptions stop = *job.spec.stop ? **job.spec.stop : StopOptions();
  return milliseconds(stop.lead.count_ms + stop.grace.value_or(usual).count_ms +
                      (is_service(job) ? WorkerOptions().drain_timeout.count_ms : 0));
}

bool restarts_after_eviction(const JobDescription& job) {
  if (*job.preemptible) return true;
  if (job.spec.pass_stdin || *job.spec.is_session) return false;
  if (*job.spec.batch && *(*job.spec.batch)->requeue != RequeuePolicy::unsupported)
    return *(*job.spec.batch)->requeue == RequeuePolicy::allowed;
  return job.checkpoint || job.on_loss == OnLoss::retry || job.on_loss == OnLoss::restart;
}

/// A worker returns the jobs that wait in a slot by itself.
bool can_evict(const PlacedTasks& placed) {
  return !*placed.is_preempted && placed.cancelled != placed.tasks &&
         !placed.replica->is_draining && !*placed.freed && !waits_in_slot(placed);
}

std::optional<Eviction> find_drain(const PeerOffer& offer, const JobDescription& job,
                                   const Allocation& allocation, Instant now) {
  std::optional<Eviction> drain;
  for (const DrainDeadline& deadline : *offer.deadlines)
    if (uses_place(allocation, deadline.device) && (!drain || deadline.at < drain->at))
      drain = {EvictionCause::drain, *job.preemptible ? now : deadline.at, deadline.by};
  if (!drain && (offer.closed == draining_word ||
                 std::ranges::any_of(offer.accelerators, [&](const Accelerator& card) {
                   return *card.drained && uses_place(allocation, card.id);
                 })))
    drain.emplace();
  return drain;
}

std::optional<Eviction> find_coming_eviction(const ClusterState& state, const PlacedTasks& placed,
                                             Instant now) {
  constexpr Duration max_notice = seconds(86'400);
  if (!can_evict(placed)) return std::nullopt;
  const JobDescription& job = *state.find_job(placed.job)->description;
  std::optional<Eviction> drain =
      find_drain(state.find_peer(placed.peer)->offer, job, placed.allocation, now);
  std::optional<Eviction> maintenance = find_maintenance(state, placed, now);
  return !maintenance || *maintenance->at > now + max_notice ||
                 (drain && drain->at && drain->at < maintenance->at)
             ? drain
             : maintenance;
}

std::string format_eviction(const Eviction& eviction, const std::string& peer, Instant now) {
  if (!eviction.at) return peer + " is draining, and waits for it to end";
  return peer +
         (eviction.cause == EvictionCause::drain ? " is draining" : " is due for maintenance") +
         ", and stops it in " + format_short(*eviction.at + milliseconds(999) - now);
}

std::vector<command::Evict> plan_maintenance(const ClusterState& state, Instant now,
                                             std::optional<Instant>& again_at) {
  constexpr std::size_t max_evictions = 128;  // they have to fit an entry of the log
  constexpr Duration max_stop_time =
      milliseconds(StopOptions::max_lead.count_ms + 2 * StopOptions::max_grace.count_ms);
  // The clock may be set forward meanwhile, so no wait is long.
  const auto come_back = [&](Instant at) {
    if (at > now) again_at = std::min({again_at.value_or(at), at, now + seconds(5)});
  };
  std::vector<command::Evict> evictions;
  for (const PeerId id : state.peers_with_rules()) {
    const PeerRecord& peer = *state.find_peer(id);
    bool is_near = false;
    for (const AccessRule& rule : *peer.rules) {
      come_back(rule.from);
      come_back(rule.until.value_or(now));
      is_near = is_near ||
                (rule.is_maintenance() && !rule.has_ended(now) && rule.from < now + max_stop_time);
    }
    if (!is_near || peer.down_at) continue;
    for (const AttemptId attempt : state.placed_on(id)) {
      const PlacedTasks& placed = *state.find_placed(attempt);
      const std::optional<Eviction> eviction = find_maintenance(state, placed, now);
      if (!eviction || !can_evict(placed)) continue;
      // A job is still admitted at that very time.
      come_back(*eviction->at + milliseconds(1));
      if (*eviction->at < now && evictions.size() < max_evictions)
        evictions.push_back({placed.name, eviction->cause, eviction->by, now});
    }
  }
  return evictions;
}

}  // namespace gpl
