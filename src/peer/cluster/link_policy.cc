#include "peer/cluster/link_policy.h"
#include "gpl/core/links.h"
#include "gpl/probe/machine.h"

#include <algorithm>
#include <utility>

namespace gpl::peer {
namespace {

/// With a single voter, the additional links lead to the peers that could take over from it.
constexpr std::size_t min_standing_links = 3;
/// Longer than an election, so that a leader change does not make every worker dial every peer.
constexpr Duration leader_search_delay = seconds(5);
/// A client's next command then need not wait for the peer to catch up.
constexpr Duration eager_after_client = seconds(10);
/// Longer than it takes to declare a peer unreachable, and than the pauses between dials.
constexpr Duration missing_link_delay = seconds(20);
/// A link on demand is not tested after it has closed, so its result expires.
constexpr Duration closed_port_memory = seconds(600);

}  // namespace

LinkPolicy::LinkPolicy(const LocalPeer& local, Mesh& mesh, ReplicatedState& replicated,
                       ClusterEvents& events)
    : local_(local), mesh_(mesh), replicated_(replicated), events_(events) {
  links_.has_battery = !local.is_ephemeral && probe::has_battery(probe::SystemRoot());
  links_.never_votes = !local.is_ephemeral && mesh.options().never_votes;
  events.tick.subscribe(ticket_, [this] { update(); });
  events.leader_changed.subscribe(ticket_, [this] { update(); });
  // Closing or opening a link calls back into the consensus, which may be installing a snapshot.
  events.state_restored.subscribe(ticket_, [this](const ClusterState&) {
    local_.loop.at_end_of_turn(ticket_.guard([this] { update(); }));
  });
  events.link_down.subscribe(ticket_, [this](PeerId peer) {
    if (replicated_.is_open() && peer == replicated_.consensus().leader()) announced_.clear();
  });
}

PeerId LinkPolicy::broker_for(PeerId peer) const {
  const ClusterState* state = replicated_.state();
  const PeerRecord* record = state != nullptr ? state->find_peer(peer) : nullptr;
  if (record == nullptr || record->down_at || peer == local_.identity.peer ||
      (!local_.is_ephemeral && !*record->offer.ephemeral && (!is_leaf() || hubs_->contains(peer))))
    return {};
  const PeerId leader = replicated_.consensus().leader();
  return mesh_.is_linked(leader) ? leader : PeerId{};
}

void LinkPolicy::update() {
  const ClusterState* state = replicated_.known_state();
  if (state == nullptr) {
    announced_.clear();
    return mesh_.set_standing_links(std::nullopt);
  }
  Consensus& consensus = replicated_.consensus();
  hubs_ = choose_hubs(*state, consensus.facts().voters);
  mesh_.set_hubs(hubs_);
  const bool has_few_links = !must_search(*state) && (local_.is_ephemeral || is_leaf());
  mesh_.set_standing_links(!has_few_links        ? std::nullopt
                           : local_.is_ephemeral ? std::optional(standing_peers(*state))
                                                 : hubs_);
  review_closed(*state);
  if (local_.is_ephemeral) return;
  announce_reachable_peers(*state);
  consensus.set_lazy(is_leaf() &&
                     local_.loop.now() >= replicated_.client_seen_at() + eager_after_client);
}

bool LinkPolicy::must_search(const ClusterState& state) {
  const Moment now = local_.loop.now();
  if (mesh_.is_linked(replicated_.consensus().leader())) leader_seen_at_ = now;
  return !leader_seen_at_ || now - *leader_seen_at_ >= leader_search_delay ||
         (local_.is_ephemeral && lacks_a_home(state));
}

std::set<PeerId> LinkPolicy::standing_peers(const ClusterState& state) const {
  if (hubs_) return *hubs_;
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
void LinkPolicy::announce_reachable_peers(const ClusterState& state) {
  const std::set<PeerId> before = std::exchange(announced_, {});
  for (const PeerId peer : state.peers()) {
    if (mesh_.is_linked(peer) || !mesh_.is_up(peer)) continue;
    announced_.insert(peer);
    if (!before.contains(peer)) events_.link_up.publish(peer);
  }
}

/// Without new evidence, the recorded list stands, also across a restart.
void LinkPolicy::review_closed(const ClusterState& state) {
  const PeerId self = local_.identity.peer;
  const Moment now = local_.loop.now();
  const bool has_leader = replicated_.consensus().leader() != PeerId{};
  std::map<PeerId, Moment> before = std::exchange(unlinked_since_, {});
  links_.closed_to.clear();
  for (const PeerId peer : state.peers()) {
    bool is_closed = !can_connect(state, peer, self);
    const bool is_on_demand = local_.is_ephemeral || *state.find_peer(peer)->offer.ephemeral ||
                              (is_leaf() && !hubs_->contains(peer));
    if (mesh_.is_linked(peer)) {
      is_closed = !mesh_.is_reachable_from(peer).value_or(!is_closed);
    } else if (peer != self && has_leader && !state.find_peer(peer)->down_at &&
               (is_closed || !is_on_demand)) {
      const Moment since = unlinked_since_[peer] = before.try_emplace(peer, now).first->second;
      is_closed = is_on_demand ? now - since < closed_port_memory
                               : is_closed || now - since >= missing_link_delay;
    }
    if (is_closed && links_.closed_to.size() < PeerLinks::max_closed)
      links_.closed_to.push_back(peer);
  }
  links_.port = links_.closed_to.empty() ? 0 : mesh_.port();
}

}  // namespace gpl::peer
