#include "peer/clients/status/queue_counters.h"

#include <algorithm>

#include "gpl/core/members.h"
#include "peer/clients/status/job_filter.h"

namespace gpl::peer {

QueueCounters::QueueCounters(const ReplicatedState& replicated, ClusterEvents& events) {
  counts_.ends.resize(enumerator_count<wire::EndKind>);
  counts_.waits.resize(wire::QueueStatistics::wait_bounds_seconds.size() + 1);
  events.command_applied.subscribe(
      ticket_, [this, &replicated](const Command&, const Applied& applied) {
        const ClusterState* state = replicated.known_state();
        if (state == nullptr) return;
        for (const AttemptId assignment : applied.placed) count_wait(*state, assignment);
        for (const JobId id : applied.ended) assigned_ahead_.erase(id);
        for (const JobId id : applied.ended)
          if (const JobRecord* job = state->find_job(id))
            ++counts_.ends[static_cast<std::size_t>(classify_end(*state, *job))];
      });
}

/// A job counts once, at its first assignment.
void QueueCounters::count_wait(const ClusterState& state, AttemptId assignment) {
  const PlacedTasks* placed = state.find_placed(assignment);
  if (placed == nullptr) return;
  const JobRecord& job = *state.find_job(placed->job);
  if (!has_never_run(job) || !job.refused_by.empty() ||
      state.placed_of(job.id).front() != assignment)
    return;
  if (assigned_ahead_.contains(job.id)) return;
  if (!placed->slot.is_default()) assigned_ahead_.insert(job.id);
  const Duration wait = std::max(placed->placed_at - job.submitted_at, Duration{});
  const auto bucket =
      std::ranges::count_if(wire::QueueStatistics::wait_bounds_seconds,
                            [&](std::int64_t bound) { return wait > seconds(bound); });
  ++counts_.waits[static_cast<std::size_t>(bucket)];
  counts_.total_wait.count_ms += wait.count_ms;
}

}  // namespace gpl::peer
