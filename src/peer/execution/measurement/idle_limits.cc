#include "peer/execution/measurement/idle_limits.h"

#include "gpl/posix/clock.h"

namespace gpl::peer {

IdleLimits::IdleLimits(const Dependencies& deps, std::optional<Duration> worker_limit)
    : deps_(deps), watch_(deps.local.identity.peer, worker_limit) {
  deps_.cluster.events().tick.subscribe(ticket_, [this] { check(); });
}

GpuIdleWatch::Loads IdleLimits::loads(const ClusterState& state) const {
  GpuIdleWatch::Loads known;
  const PeerRecord* self = state.find_peer(deps_.local.identity.peer);
  if (self == nullptr) return known;
  for (const Accelerator& card : self->offer.accelerators)
    if (const auto percent = deps_.gpus.reading_of(card.id).utilization_percent)
      known[card.id] = *percent;
  return known;
}

void IdleLimits::check() {
  const ClusterState* state = deps_.cluster.replicated().known_state();
  if (state == nullptr) return;
  const GpuIdleWatch::Actions actions =
      watch_.step(*state, {deps_.local.loop.now(), posix::wall_clock()}, loads(*state));
  for (const auto& [attempt, text] : actions.warnings)
    deps_.keeper.send(wire::to_keeper::Warn{attempt, text});
  if (open_proposals_ > 0) return;
  open_proposals_ = actions.reports.size();
  // After a failure, the next tick decides again.
  for (const command::SetGpuIdleness& report : actions.reports)
    deps_.cluster.replicated().propose(
        Command{report}, ticket_.guard([this](const Result<Applied>&) { --open_proposals_; }));
}

}  // namespace gpl::peer
