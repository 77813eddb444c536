#pragma once

#include <cstddef>

#include "peer/base/local_peer.h"
#include "peer/cluster/cluster.h"
#include "peer/execution/keeper_link.h"

namespace gpl::peer {

/// Extends the default start timeout of this peer's gang nodes while another node is receiving
/// the gang's files. A node restarts its timeout on SIGURG. That signal reaches isolated jobs and
/// containers. Used on the loop's thread.
class GangStarts {
 public:
  GangStarts(const LocalPeer& local, Cluster& cluster, KeeperLink& keeper);

 private:
  void poll();
  void extend_if_receiving(PeerId late, JobId job, const Fence& node);

  const LocalPeer& local_;
  Cluster& cluster_;
  KeeperLink& keeper_;
  std::size_t polls_ = 0;
  AttemptId last_logged_;
  Ticket ticket_;
};

}  // namespace gpl::peer
