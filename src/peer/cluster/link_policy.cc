#include "peer/cluster/link_policy.h"

#include <algorithm>
#include <utility>

namespace gpl::peer {
namespace {

/// With a single voter, the additional links lead to the peers that could take over from it.
constexpr std::size_t min_standing_links = 3;
/// Longer than an election, so that a leader change does not make every worker dial every peer.
constexpr Duration leader_search_delay = seconds(5);

}  // namespace

LinkPolicy::LinkPolicy(const LocalPeer& local, Mesh& mesh, ReplicatedState& replicated,
                       ClusterEvents& events)
    : local_(local), mesh_(mesh), replicated_(replicated), events_(events) {
  const auto update = [this] {
    local_.is_ephemeral ? choose_standing_links() : announce_reachable_workers();
  };
  events.tick.subscribe(ticket_, update);
  events.leader_changed.subscribe(ticket_, update);
  events.link_down.subscribe(ticket_, [this](PeerId peer) {
    if (replicated_.is_open() && peer == replicated_.consensus().leader()) announced_.clear();
  });
}

PeerId LinkPolicy::broker_for(PeerId peer) const {
  const ClusterState* state = replicated_.state();
  const PeerRecord* record = state != nullptr ? state->find_peer(peer) : nullptr;
  if (record == nullptr || record->down_at || peer == local_.identity.peer ||
      (!local_.is_ephemeral && !*record->offer.ephemeral))
    return {};
  const PeerId leader = replicated_.consensus().leader();
  return mesh_.is_linked(leader) ? leader : PeerId{};
}

void LinkPolicy::choose_standing_links() {
  const ClusterState* state = replicated_.known_state();
  const Moment now = local_.loop.now();
  if (state != nullptr && mesh_.is_linked(replicated_.consensus().leader())) leader_seen_at_ = now;
  const bool must_search = state == nullptr || !leader_seen_at_ ||
                           now - *leader_seen_at_ >= leader_search_delay || lacks_a_home(*state);
  mesh_.set_standing_links(must_search ? std::nullopt : std::optional(standing_peers(*state)));
}

std::set<PeerId> LinkPolicy::standing_peers(const ClusterState& state) const {
  const ConsensusFacts facts = replicated_.consensus().facts();
  std::set<PeerId> peers(facts.voters.begin(), facts.voters.end());
  for (const PeerId learner : facts.learners) {
    if (peers.size() >= min_standing_links) break;
    const PeerRecord* record = state.find_peer(learner);
    if (record != nullptr && !record->down_at && !*record->offer.ephemeral &&
        !state.roster().is_worker(learner))
      peers.insert(learner);
  }
  return peers;
}

/// Any trusted peer may hold the second copy of a job's inputs and secrets.
bool LinkPolicy::lacks_a_home(const ClusterState& state) const {
  return std::ranges::any_of(state.placed_on(local_.identity.peer), [&](AttemptId id) {
    const PlacedTasks& placed = *state.find_placed(id);
    return !placed.begun && !mesh_.is_up(state.find_job(placed.job)->submitter.peer);
  });
}

/// Components that found Mesh::is_up false wait for `link_up`, and would never demand a link.
void LinkPolicy::announce_reachable_workers() {
  const std::set<PeerId> before = std::exchange(announced_, {});
  const ClusterState* state = replicated_.known_state();
  if (state == nullptr) return;
  for (const PeerId peer : state->peers()) {
    if (mesh_.is_linked(peer) || !mesh_.is_up(peer)) continue;
    announced_.insert(peer);
    if (!before.contains(peer)) events_.link_up.publish(peer);
  }
}

}  // namespace gpl::peer
