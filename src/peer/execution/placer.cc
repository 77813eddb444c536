#include "peer/execution/placer.h"
#include "gpl/core/notification.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "gpl/core/fair_progress.h"

namespace gpl::peer {
namespace {

constexpr std::size_t checks_a_pass = 2000;
constexpr Duration others_answer_within = seconds(5);

bool misses_permanent_peer(const ClusterState& state, const Mesh& mesh) {
  const auto is_permanent = [&](PeerId peer) { return !state.roster().is_ephemeral(peer); };
  return std::ranges::count_if(mesh.up(), is_permanent) + 1 <
         std::ranges::count_if(state.peers(), is_permanent);
}

}  // namespace

Placer::Placer(const Dependencies& deps, ClusterEvents& events)
    : deps_(deps), began_at_(deps.local.loop.now()) {
  events.state_restored.subscribe(ticket_, [this](const ClusterState&) { scheduler_.restart(); });
}

/// What is begun on a full disk fails, and would be told as the job's failure. Room on a disk, and
/// links, come back without a word in the log.
Placements Placer::place(const ClusterState& state, Instant now) {
  const Instant retry_at = now + milliseconds(200);
  // One of the others may have taken the cluster over, and run what waits here.
  const bool awaits_others = deps_.local.loop.now() < began_at_ + others_answer_within &&
                             misses_permanent_peer(state, deps_.mesh);
  if (awaits_others || !can_place(state)) return Placements{{}, true, retry_at};
  std::set<PeerId> away = unlinked(state);
  if (deps_.disk.shortage()) away.insert(deps_.local.identity.peer);
  Scheduler::Pass pass = scheduler_.pass(state, now, checks_a_pass, away);
  for (command::Place& notification : place_notifications(state, now, away, pass.again_at))
    pass.places.push_back(std::move(notification));
  if (!away.empty()) pass.again_at = std::min(pass.again_at.value_or(retry_at), retry_at);
  // A check takes some microseconds: most of the time is for others.
  constexpr std::size_t checks_a_ms = 100;
  const auto pause = std::clamp<std::size_t>(pass.checks / checks_a_ms, 1, 10);
  return Placements{std::move(pass.places),
                    pass.complete,
                    pass.again_at,
                    milliseconds(static_cast<std::int64_t>(pause)),
                    std::move(pass.gangs),
                    std::move(pass.replacements),
                    std::move(pass.preemptions),
                    std::move(pass.ahead),
                    std::move(pass.evictions)};
}

/// Not for long: a peer without a keeper is soon known to be down.
bool Placer::can_place(const ClusterState& state) const {
  const PeerRecord* self = state.find_peer(deps_.local.identity.peer);
  if (self == nullptr || self->down_at) return !deps_.mesh.up().empty();
  return deps_.keeper.hello() && life_of(deps_.keeper.hello()->instance) == self->life;
}

/// By the state they may be up for some seconds after their links are gone.
std::set<PeerId> Placer::unlinked(const ClusterState& state) const {
  std::set<PeerId> peers;
  for (const PeerId peer : state.peers()) {
    const bool is_linked = peer == deps_.local.identity.peer || deps_.mesh.is_up(peer);
    if ((!is_linked || deps_.replicated.consensus().is_silent(peer)) &&
        !state.find_peer(peer)->down_at)
      peers.insert(peer);
  }
  return peers;
}

}  // namespace gpl::peer
