#pragma once

#include <cstddef>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "gpl/core/cluster_state.h"
#include "gpl/core/id.h"

/// The links that peers have, and those that they should have. See docs/internals/networking.md.
namespace gpl {

/// A cluster with more permanent peers than this has sparse links.
inline constexpr std::size_t max_fully_linked_peers = 16;
/// The number of learners that link to everyone in such a cluster, besides the voters.
inline constexpr std::size_t standby_count = 2;

/// Returns the peers that link to everyone, or nothing if all do.
std::optional<std::set<PeerId>> choose_hubs(const ClusterState& state,
                                            const std::vector<PeerId>& voters);

/// True unless `to` has reported otherwise.
bool can_connect(const ClusterState& state, PeerId from, PeerId to);
/// One direction is enough for a link.
inline bool can_link(const ClusterState& state, PeerId one, PeerId other) {
  return can_connect(state, one, other) || can_connect(state, other, one);
}
/// The nodes of a gang need both directions.
inline bool reach_each_other(const ClusterState& state, PeerId one, PeerId other) {
  return can_connect(state, one, other) && can_connect(state, other, one);
}
/// Whether the leader cannot connect to the peer. The leader itself is closed if no permanent peer
/// that is up can connect to it. The voters play no part, because they are chosen by this.
bool is_closed(const ClusterState& state, PeerId peer, PeerId leader);

/// Returns at most `wanted` of the candidates that all reach each other, preferring earlier ones.
/// The search is greedy, so it may miss a larger set.
std::vector<PeerId> pick_connected(const ClusterState& state, const std::vector<PeerId>& candidates,
                                   std::size_t wanted);

/// Explains that enough machines suit a gang but too few of them reach each other, or returns "".
std::string format_gang_obstacle(const ClusterState& state, const JobDescription& job, Instant now);
/// "lab2 cannot connect to lab3 (TCP port 7457)". Requires that both peers have a record.
std::string format_missing_connection(const ClusterState& state, PeerId from, PeerId to);

}  // namespace gpl
