#include "peer/execution/eviction_notices.h"

#include <utility>

#include "gpl/core/text.h"
#include "gpl/posix/clock.h"

namespace gpl::peer {

EvictionNotices::EvictionNotices(const LocalPeer& local, Cluster& cluster, KeeperLink& keeper)
    : local_(local), cluster_(cluster), keeper_(keeper) {
  cluster.events().tick.subscribe(ticket_, [this] { check(); });
}

void EvictionNotices::check() {
  const ClusterState* state = cluster_.replicated().known_state();
  if (state == nullptr || !keeper_.hello()) return;
  const std::map<Fence, Eviction> before = std::exchange(announced_, {});
  const Instant now = posix::wall_clock();
  for (const AttemptId id : state->placed_on(local_.identity.peer)) {
    const PlacedTasks& placed = *state->find_placed(id);
    const JobDescription& job = *state->find_job(placed.job)->description;
    const std::optional<Eviction> eviction = find_coming_eviction(*state, placed, now);
    if (!placed.begun) continue;
    const Fence attempt = placed.attempt_at(placed.begun->task);
    if (!eviction && can_evict(placed) && before.contains(attempt) && before.at(attempt).at)
      keeper_.send(wire::to_keeper::Warn{
          attempt, name_of_job(placed.job) + ": the stop has been called off"});
    // A preemptible job expects to be stopped.
    if (!eviction || (*job.preemptible && eviction->at)) continue;
    announced_[attempt] = *eviction;
    if (before.contains(attempt) && before.at(attempt) == *eviction) continue;
    const bool restarts = is_service(job) || restarts_after_eviction(job);
    keeper_.send(wire::to_keeper::Warn{
        attempt, name_of_job(placed.job) + ": " +
                     printable(format_eviction(*eviction, local_.identity.name, now)) +
                     (!eviction->at     ? ""
                      : restarts        ? ". It is then queued again"
                      : job.retries > 0 ? ". That counts as a failed attempt"
                                        : ". It then ends as timed out")});
  }
}

}  // namespace gpl::peer
