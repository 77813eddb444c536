#include "peer/clients/status/link_health.h"

#include <algorithm>
#include <cstddef>
#include <string>

#include "gpl/core/links.h"
#include "gpl/core/text.h"

namespace gpl::peer {
namespace {

constexpr std::size_t max_link_rows = 32;
constexpr std::size_t max_named_peers = 8;

/// Returns "" if every peer that is up can connect to `target`.
std::string format_closed_port(const ClusterState& state, const PeerRecord& target) {
  std::vector<std::string> blocked;
  bool is_relayed = false;
  for (const PeerId id : target.offer.links->closed_to) {
    const PeerRecord* source = state.find_peer(id);
    if (source == nullptr || source->down_at) continue;
    blocked.push_back(source->offer.name);
    is_relayed = is_relayed || !can_link(state, id, target.id);
  }
  if (blocked.empty()) return "";
  std::ranges::sort(blocked);
  if (const std::size_t count = blocked.size(); count > max_named_peers) {
    blocked.resize(max_named_peers);
    blocked.push_back(counted(count - max_named_peers, "other"));
  }
  return in_words(blocked) + " cannot connect to " + target.offer.name +
         ", which rules out multi-node jobs between them" +
         (is_relayed ? ". Other traffic needs a relay" : "") + ". Open TCP port " +
         std::to_string(target.offer.links->port) + " on " + target.offer.name +
         ", or forward it if that machine is behind NAT";
}

}  // namespace

std::vector<wire::HealthRow> link_rows(const ClusterState& state, const Mesh& mesh,
                                       const PeerNames& names, const ConsensusFacts& consensus) {
  using Level = wire::HealthRow::Level;
  std::vector<wire::HealthRow> rows;
  if (consensus.leader == PeerId{} && !mesh.incompatible_peers().empty())
    rows.push_back(
        {Level::warn, "voters", "the queue waits for a majority of the voters to run one version"});
  else if (consensus.leader == PeerId{} && state.peers().size() > 1)
    rows.push_back(
        {Level::warn, "voters",
         "no leader is reachable, so no job starts. 'gpl peers' shows the missing machines"});
  bool has_mains_voter = false;
  std::vector<std::string> laptops;
  for (const PeerId id : state.peers()) {
    const PeerRecord& peer = *state.find_peer(id);
    if (std::ranges::count(consensus.voters, id) > 0) {
      if (peer.offer.links->has_battery)
        laptops.push_back(peer.offer.name);
      else
        has_mains_voter = true;
    }
    if (peer.down_at || *peer.offer.ephemeral || rows.size() >= max_link_rows) continue;
    if (std::string text = format_closed_port(state, peer); !text.empty())
      rows.push_back({Level::warn, "network", std::move(text)});
    if (const PeerId relay = mesh.relay_of(id); relay != PeerId{})
      rows.push_back({Level::warn, "network",
                      "the link to " + peer.offer.name + " is relayed by " + names.of(relay)});
  }
  if (has_mains_voter && !laptops.empty())
    rows.push_back(
        {Level::warn, "voters",
         "voters with a battery: " + in_words(laptops) +
             ". The queue stops if most voters sleep at the same moment. To prevent that, "
             "set vote = false in the gpl.toml of each, and restart its worker"});
  return rows;
}

}  // namespace gpl::peer
