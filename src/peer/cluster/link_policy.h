#pragma once

#include <optional>
#include <set>

#include "peer/base/local_peer.h"
#include "peer/cluster/cluster_events.h"
#include "peer/cluster/links/mesh.h"
#include "peer/cluster/replicated_state.h"

namespace gpl::peer {

/// Derives from the replicated state which links an ephemeral worker keeps, and which peers are
/// reachable on demand. Used on the loop's thread. The arguments must outlive it.
class LinkPolicy {
 public:
  LinkPolicy(const LocalPeer& local, Mesh& mesh, ReplicatedState& replicated,
             ClusterEvents& events);

  /// See Mesh::Told::broker_for.
  PeerId broker_for(PeerId peer) const;

 private:
  void choose_standing_links();
  std::set<PeerId> standing_peers(const ClusterState& state) const;
  bool lacks_a_home(const ClusterState& state) const;
  void announce_reachable_workers();

  const LocalPeer& local_;
  Mesh& mesh_;
  ReplicatedState& replicated_;
  ClusterEvents& events_;
  std::optional<Moment> leader_seen_at_;
  std::set<PeerId> announced_;
  Ticket ticket_;
};

}  // namespace gpl::peer
