#include "peer/cluster/log/membership.h"

#include <algorithm>
#include <limits>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "gpl/core/links.h"

namespace gpl::peer {
namespace {

/// A handing over takes no longer, or was in vain.
constexpr Duration hand_over_again = seconds(2);
constexpr Duration drop_again = seconds(5);
/// A voter keeps its vote through a shorter failure of a link.
constexpr Duration broken_link_delay = seconds(30);

}  // namespace

std::vector<raft::NodeId> unlinked_members(const ClusterState& state, raft::NodeId id) {
  std::vector<raft::NodeId> unlinked;
  if (const PeerRecord* record = state.find_peer(peer_of(id)))
    for (const PeerId other : record->offer.links->closed_to)
      if (!can_link(state, record->id, other)) unlinked.push_back(node_of(other));
  return unlinked;
}

void Membership::linked(PeerId peer) {
  const auto found = departures_.find(peer);
  if (found == departures_.end()) return;
  // It has come back; or goes on leaving over another link.
  if (found->second.leave && !found->second.told)
    found->second.linked = true;
  else
    departures_.erase(found);
}

void Membership::unlinked(PeerId peer) {
  const auto found = departures_.find(peer);
  if (found == departures_.end()) return;
  found->second.linked = false;
}

void Membership::asked_to_let_go(PeerId peer, bool leave) {
  Departure& departure = departures_[peer];
  departure.leave = departure.leave || leave;
  departure.told = false;
  departure.linked = true;
}

bool Membership::is_leaving(raft::NodeId node) const {
  const auto found = departures_.find(peer_of(node));
  return found != departures_.end() && found->second.leave;
}

Duration Membership::silent_for(const raft::Node& node, raft::NodeId id, Moment now) const {
  return now - std::max(began_, node.heard_from(id).value_or(began_));
}

/// By the state alone, so that it holds whoever leads, and however that one came by the state.
bool Membership::is_forgotten(const Replica& replica, raft::NodeId id, Moment now) const {
  return id != self_ && replica.state().find_peer(peer_of(id)) == nullptr &&
         silent_for(replica.node(), id, now) >= silence_;
}

bool Membership::gives_up(raft::NodeId node) const {
  if (node == self_) return self_gives_up_;
  return departures_.contains(peer_of(node));
}

void Membership::look_after(Replica& replica, const Reach& reach, const Clocks& clocks) {
  const raft::Node& node = replica.node();
  if (term_ != node.term()) {
    term_ = node.term();
    began_ = clocks.now;
    handed_over_.reset();
  }
  drop_records(replica, clocks);
  if (!node.configuration_is_committed() || !node.configuration().is_voter(self_)) return;
  if (add_linked(replica, reach) || remove_leaving(replica, reach, clocks.now)) return;
  choose_voters(replica, reach, clocks.now);
}

bool Membership::add_linked(Replica& replica, const Reach& reach) {
  for (const PeerId peer : reach.up()) {
    const raft::NodeId id = node_of(peer);
    if (id == self_ || replica.node().configuration().contains(id) || is_leaving(id)) continue;
    return replica.add_learner(id).ok();
  }
  return false;
}

/// Who is linked would be added again.
bool Membership::remove_leaving(Replica& replica, const Reach& reach, Moment now) {
  const raft::Configuration& members = replica.node().configuration();
  const auto leaving =
      std::find_if(members.learners.begin(), members.learners.end(), [&](raft::NodeId id) {
        return is_leaving(id) || (is_forgotten(replica, id, now) && !reach.is_up(peer_of(id)));
      });
  return leaving != members.learners.end() && replica.remove(*leaving).ok();
}

raft::MemberFacts Membership::facts_of(const Replica& replica, const Reach& reach, raft::NodeId id,
                                       Moment now) const {
  const raft::Node& node = replica.node();
  raft::MemberFacts facts;
  facts.id = id;
  facts.is_voter = node.configuration().is_voter(id);
  facts.gives_up = gives_up(id) || is_forgotten(replica, id, now) || reach.is_worker(peer_of(id));
  facts.process_began = Instant{std::numeric_limits<std::int64_t>::max()};
  if (id == self_) {
    facts.answers = facts.caught_up = true;
    facts.gives_up = facts.gives_up || own_.never_votes;
    facts.on_battery = own_.on_battery;
    facts.wireless = own_.wireless;
    facts.process_began = own_.process_began;
    return facts;
  }
  const Duration silent = silent_for(node, id, now);
  facts.answers = node.heard_from(id) && silent < replica.election_timeout();
  facts.caught_up = node.has_caught_up(id);
  if (!facts.answers) facts.silent_for = silent;
  if (const wire::LinkHello* hello = reach.hello_of(peer_of(id))) {
    facts.on_battery = hello->on_battery;
    facts.wireless = hello->wireless;
    facts.process_began = hello->process_began;
    facts.gives_up = facts.gives_up || *hello->never_votes;
  } else if (const PeerRecord* record = replica.state().find_peer(peer_of(id))) {
    facts.on_battery = record->offer.links->has_battery;
    facts.gives_up = facts.gives_up || record->offer.links->never_votes;
  }
  return facts;
}

void Membership::add_link_facts(const ClusterState& state, std::vector<raft::MemberFacts>& members,
                                Moment now) {
  std::map<raft::NodeId, Moment> before = std::exchange(cut_off_since_, {});
  for (raft::MemberFacts& member : members) {
    member.is_closed = is_closed(state, peer_of(member.id), peer_of(self_));
    member.unlinked = unlinked_members(state, member.id);
    // In a large cluster, the links between two such learners have not been tried.
    if (member.is_closed && !member.is_voter && members.size() > max_fully_linked_peers)
      member.gives_up = true;
    if (!member.is_voter || member.is_closed || member.unlinked.empty()) continue;
    const Moment since = cut_off_since_[member.id] =
        before.try_emplace(member.id, now).first->second;
    if (now - since < broken_link_delay) member.unlinked.clear();
  }
}

void Membership::choose_voters(Replica& replica, const Reach& reach, Moment now) {
  const raft::Configuration& configuration = replica.node().configuration();
  std::vector<raft::MemberFacts> members;
  for (const auto* ids : {&configuration.voters, &configuration.learners})
    for (const raft::NodeId id : *ids) members.push_back(facts_of(replica, reach, id, now));
  std::set<PeerId> excluded;
  for (const MemberRecord& listed : replica.state().roster().members)
    if (listed.role == MemberRole::worker || listed.revoked_at) excluded.insert(listed.peer);
  for (raft::MemberFacts& member : members)
    member.gives_up = member.gives_up || excluded.contains(peer_of(member.id));
  add_link_facts(replica.state(), members, now);
  const raft::VoterStep step = raft::next_voter_step(members, self_);
  // What is refused now is asked for again with the next look.
  switch (step.kind) {
    case raft::VoterStep::Kind::none:
      return;
    case raft::VoterStep::Kind::promote:
      static_cast<void>(replica.promote(step.node));
      return;
    case raft::VoterStep::Kind::demote:
      static_cast<void>(replica.remove(step.node));
      return;
    case raft::VoterStep::Kind::hand_over:
      if (handed_over_ && now - *handed_over_ < hand_over_again) return;
      handed_over_ = now;
      static_cast<void>(replica.transfer(step.node));
      return;
  }
}

/// Of those that leave and are no members any more: all their attempts have ended before.
void Membership::drop_records(Replica& replica, const Clocks& clocks) {
  if (!replica.node().configuration_is_committed()) return;
  for (auto& [peer, departure] : departures_) {
    if (!departure.leave || replica.node().configuration().contains(node_of(peer))) continue;
    if (replica.state().find_peer(peer) == nullptr) continue;
    if (departure.record_dropped && clocks.now - *departure.record_dropped < drop_again) continue;
    departure.record_dropped = clocks.now;
    static_cast<void>(replica.propose({command::PeerForgotten{peer, clocks.at}}));
  }
}

std::vector<PeerId> Membership::let_go(const Replica& replica) {
  std::vector<PeerId> done;
  const raft::Node& node = replica.node();
  if (!node.leads() || !node.configuration_is_committed()) return done;
  const raft::Configuration& members = node.configuration();
  for (auto& [peer, departure] : departures_) {
    if (departure.told) continue;
    const bool gone = departure.leave ? !members.contains(node_of(peer)) &&
                                            replica.state().find_peer(peer) == nullptr
                                      : members.is_learner(node_of(peer));
    if (!gone) continue;
    departure.told = true;
    done.push_back(peer);
  }
  std::erase_if(departures_, [](const auto& entry) {
    return entry.second.leave && entry.second.told && !entry.second.linked;
  });
  return done;
}

}  // namespace gpl::peer
