#pragma once

#include <map>

#include "gpl/core/eviction.h"
#include "peer/cluster/cluster.h"
#include "peer/execution/keeper_link.h"

namespace gpl::peer {

/// Writes a line into the output of each running attempt that a drain or maintenance affects, and
/// another one when its stop time changes. Used on the loop's thread.
class EvictionNotices {
 public:
  EvictionNotices(const LocalPeer& local, Cluster& cluster, KeeperLink& keeper);

 private:
  void check();

  const LocalPeer& local_;
  Cluster& cluster_;
  KeeperLink& keeper_;
  std::map<Fence, Eviction> announced_;
  Ticket ticket_;
};

}  // namespace gpl::peer
