#include "peer/clients/status/service_listing.h"

#include <algorithm>
#include <cstdint>
#include <utility>
#include <vector>

#include "gpl/core/explain.h"
#include "gpl/core/service.h"

namespace gpl::peer {
namespace {

wire::ReplicaSummary summarise_replica(const ClusterState& state, const PlacedTasks& placed,
                                       const wire::JobNotes& notes) {
  using Phase = wire::ReplicaPhase;
  const PeerRecord& peer = *state.find_peer(placed.peer);
  wire::ReplicaSummary replica;
  replica.peer = peer.offer.name;
  replica.phase = peer.down_at                     ? Phase::unreachable
                  : is_leaving(placed)             ? Phase::draining
                  : accepts_connections(placed)    ? Phase::ready
                  : placed.replica->first_ready_at ? Phase::unready
                                                   : Phase::starting;
  replica.health.attempt = attempt_of(placed);
  for (const wire::ReplicaHealth& health : *notes.replicas)
    if (health.attempt == replica.health.attempt) replica.health = health;
  return replica;
}

wire::ServicePhase service_phase(const JobRecord& job, const wire::ServiceSummary& service) {
  using Phase = wire::ServicePhase;
  const auto has = [&](wire::ReplicaPhase phase) {
    return std::ranges::count(service.replicas, phase, &wire::ReplicaSummary::phase) > 0;
  };
  if (!is_active_service(&job)) return job.has_ended() ? Phase::ended : Phase::stopping;
  if (job.service_state().is_idle) return Phase::idle;
  if (service.ready > 0) return Phase::serving;
  if (service.failures > 1) return Phase::failing;
  if (has(wire::ReplicaPhase::starting)) return Phase::starting;
  return service.replicas.empty() ? Phase::waiting : Phase::unready;
}

}  // namespace

void summarise_service(const ClusterState& state, const JobRecord& job, const wire::JobNotes& notes,
                       Instant now, wire::JobSummary& summary) {
  summary.tasks = 1;
  summary.failed_tasks.clear();
  for (std::uint64_t* count :
       {&summary.running, &summary.succeeded, &summary.failed, &summary.cancelled})
    *count = std::min<std::uint64_t>(*count, 1);
  summary.waiting = summary.running > 0 || job.has_ended() ? 0 : 1;

  const ServiceState& recorded = job.service_state();
  wire::ServiceSummary& service = summary.service->emplace();
  service.wanted = replicas_of(*job.description);
  service.restarts = recorded.restarts;
  service.replaces = recorded.replaces;
  service.replaced_by = recorded.replaced_by;
  service.last_failure = recorded.last_failure;
  std::vector<std::uint32_t> failures = recorded.failures;
  failures.resize(service.wanted);
  for (const AttemptId id : state.placed_of(job.id)) {
    const PlacedTasks& placed = *state.find_placed(id);
    service.replicas.push_back(summarise_replica(state, placed, notes));
    if (service.replicas.back().phase == wire::ReplicaPhase::ready) ++service.ready;
    if (const TaskId task = attempt_of(placed).task;
        task.value < failures.size() && is_stable(placed, now))
      failures[task.value] = 0;
  }
  std::ranges::sort(service.replicas, {},
                    [](const auto& each) { return each.health.attempt.task; });
  service.failures = std::ranges::max(failures);
  service.phase = service_phase(job, service);
  if (summary.why.empty() && state.ready_at(job.id)) {
    Wait wait = why_it_waits(state, job.id, now);
    summary.status.reason = wait.reason;
    summary.why = std::move(wait.text);
  }
}

}  // namespace gpl::peer
