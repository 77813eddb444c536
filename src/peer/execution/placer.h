#pragma once

#include <set>

#include "gpl/core/cluster_state.h"
#include "gpl/core/coordinator.h"
#include "gpl/core/impossible_jobs.h"
#include "gpl/core/scheduler.h"
#include "gpl/core/time.h"
#include "peer/base/disk_reserve.h"
#include "peer/base/local_peer.h"
#include "peer/base/pool.h"
#include "peer/cluster/cluster_events.h"
#include "peer/cluster/links/mesh.h"
#include "peer/cluster/replicated_state.h"
#include "peer/execution/keeper_link.h"

namespace gpl::peer {

/// The leader's placement rule. It runs the scheduler, and excludes peers that cannot take work
/// although the replicated state does not show that yet.
class Placer {
 public:
  struct Dependencies {
    const LocalPeer& local;
    const ReplicatedState& replicated;
    DiskReserve& disk;
    const Mesh& mesh;
    const KeeperLink& keeper;
  };

  Placer(const Dependencies& deps, ClusterEvents& events);

  /// Starts the period in which nothing is placed unless all other peers are connected.
  void start() { began_at_ = deps_.local.loop.now(); }
  Placements place(const ClusterState& state, Instant now);
  /// The keeper that the cluster knows of is there to take orders: what is placed without it would
  /// be taken for lost with an earlier one.
  bool can_place(const ClusterState& state) const;
  /// Peers that nothing should be placed on, though the state does not say so yet: their links are
  /// gone.
  std::set<PeerId> unlinked(const ClusterState& state) const;

 private:
  Dependencies deps_;
  Scheduler scheduler_;
  Moment began_at_;
  Ticket ticket_;
};

}  // namespace gpl::peer
