#pragma once

#include <map>
#include <optional>
#include <set>
#include <vector>

#include "peer/base/local_peer.h"
#include "peer/cluster/cluster_events.h"
#include "peer/cluster/links/mesh.h"
#include "peer/cluster/replicated_state.h"

namespace gpl::peer {

/// Derives from the replicated state which links this peer keeps, which peers are reachable on
/// demand, and whether it follows the log lazily. Used on the loop's thread. The arguments must
/// outlive it.
class LinkPolicy {
 public:
  LinkPolicy(const LocalPeer& local, Mesh& mesh, ReplicatedState& replicated,
             ClusterEvents& events);

  /// See Mesh::Told::broker_for.
  PeerId broker_for(PeerId peer) const;
  /// For this peer's offer.
  const PeerLinks& links() const { return links_; }

 private:
  void update();
  bool is_leaf() const { return hubs_ && !hubs_->contains(local_.identity.peer); }
  bool must_search(const ClusterState& state);
  std::set<PeerId> standing_peers(const ClusterState& state) const;
  bool lacks_a_home(const ClusterState& state) const;
  void announce_reachable_peers(const ClusterState& state);
  void review_closed(const ClusterState& state);

  const LocalPeer& local_;
  Mesh& mesh_;
  ReplicatedState& replicated_;
  ClusterEvents& events_;
  std::optional<std::set<PeerId>> hubs_;  ///< see choose_hubs
  std::optional<Moment> leader_seen_at_;
  std::set<PeerId> announced_;
  PeerLinks links_;
  std::map<PeerId, Moment> unlinked_since_;  ///< of the peers that are up
  Ticket ticket_;
};

}  // namespace gpl::peer
