#include "gpl/core/links.h"

#include <algorithm>
#include <tuple>

#include "core/place/room.h"
#include "gpl/core/fit.h"
#include "gpl/core/scheduler.h"

namespace gpl {

std::optional<std::set<PeerId>> choose_hubs(const ClusterState& state,
                                            const std::vector<PeerId>& voters) {
  std::size_t permanent = 0;
  std::set<PeerId> excluded(voters.begin(), voters.end());
  for (const MemberRecord& member : state.roster().members)
    if (member.role == MemberRole::worker || member.revoked_at) excluded.insert(member.peer);
  std::vector<std::tuple<bool, bool, Instant, PeerId>> standbys;
  for (const PeerId id : state.peers()) {
    const PeerRecord& peer = *state.find_peer(id);
    if (*peer.offer.ephemeral) continue;
    ++permanent;
    const auto cannot_connect = [&](PeerId voter) { return !can_connect(state, voter, id); };
    if (!peer.down_at && !peer.offer.links->never_votes && !excluded.contains(id))
      standbys.emplace_back(peer.offer.links->has_battery,
                            std::ranges::any_of(voters, cannot_connect), peer.up_at, id);
  }
  if (permanent <= max_fully_linked_peers) return std::nullopt;
  const auto chosen =
      standbys.begin() + static_cast<std::ptrdiff_t>(std::min(standby_count, standbys.size()));
  std::partial_sort(standbys.begin(), chosen, standbys.end());
  std::set<PeerId> hubs(voters.begin(), voters.end());
  for (auto standby = standbys.begin(); standby != chosen; ++standby)
    hubs.insert(std::get<PeerId>(*standby));
  return hubs;
}

bool can_connect(const ClusterState& state, PeerId from, PeerId to) {
  const PeerRecord* target = state.find_peer(to);
  return target == nullptr || std::ranges::count(target->offer.links->closed_to, from) == 0;
}

bool is_closed(const ClusterState& state, PeerId peer, PeerId leader) {
  if (peer != leader) return !can_connect(state, leader, peer);
  const PeerRecord* record = state.find_peer(peer);
  if (record == nullptr || record->offer.links->closed_to.empty()) return false;
  bool has_witness = false;
  for (const PeerId id : state.peers()) {
    const PeerRecord* other = state.find_peer(id);
    if (id == peer || other == nullptr || other->down_at || *other->offer.ephemeral) continue;
    if (can_connect(state, id, peer)) return false;
    has_witness = true;
  }
  return has_witness;
}

std::vector<PeerId> pick_connected(const ClusterState& state, const std::vector<PeerId>& candidates,
                                   std::size_t wanted) {
  constexpr std::size_t max_starts = 16;
  std::vector<PeerId> best;
  // Each round starts with a candidate that the earlier ones have left out.
  std::set<PeerId> picked;
  std::size_t starts = 0;
  for (const PeerId first : candidates) {
    if (best.size() >= wanted || starts == max_starts) break;
    if (picked.contains(first)) continue;
    ++starts;
    std::vector<PeerId> group{first};
    for (const PeerId next : candidates)
      if (group.size() < wanted && next != first &&
          std::ranges::all_of(group, [&](PeerId in) { return reach_each_other(state, in, next); }))
        group.push_back(next);
    picked.insert(group.begin(), group.end());
    if (group.size() > best.size()) best = std::move(group);
  }
  return best;
}

std::string format_gang_obstacle(const ClusterState& state, const JobDescription& job,
                                 Instant now) {
  const std::uint32_t nodes = least_peers(job.shape);
  if (nodes < 2) return "";
  const Requirement asked = asked_in_cluster(job.requirement);
  std::vector<PeerId> suitable;
  for (const PeerId peer : state.peers()) {
    PeerView idle = emptied(state.view_of(peer));
    idle.closed.clear();
    idle.unreachable_since.reset();
    if (const Fit fit = judge(asked, idle, now); fit.fits() || fit.will_fit())
      suitable.push_back(peer);
  }
  if (suitable.size() < nodes || pick_connected(state, suitable, nodes).size() == nodes) return "";
  for (const PeerId to : suitable)
    for (const PeerId from : suitable)
      if (!can_connect(state, from, to))
        return "no " + std::to_string(nodes) + " suitable machines reach each other directly: " +
               format_missing_connection(state, from, to) +
               ". The nodes of a job need all ports between them open. See 'gpl doctor'";
  return "";
}

std::string format_missing_connection(const ClusterState& state, PeerId from, PeerId to) {
  const PeerOffer& target = state.find_peer(to)->offer;
  return state.find_peer(from)->offer.name + " cannot connect to " + target.name + " (TCP port " +
         std::to_string(target.links->port) + ")";
}

}  // namespace gpl
