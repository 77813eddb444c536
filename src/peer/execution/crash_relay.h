#pragma once

#include <string>

#include "gpl/core/time.h"
#include "gpl/posix/ticket.h"
#include "peer/base/local_peer.h"
#include "peer/base/pool.h"
#include "peer/cluster/cluster_events.h"

namespace gpl::peer {

/// Copies the crash reports of the keeper and its guards into the peer's log. Those processes
/// outlive the peer, so they do not share its standard error. Used on the loop's thread.
class CrashRelay {
 public:
  CrashRelay(const LocalPeer& local, Pool& pool, ClusterEvents& events);

  /// Logs the recorded crash, unless it is logged already or predates this peer. Runs at every
  /// tick.
  void check();

 private:
  const LocalPeer& local_;
  Pool& pool_;
  Instant started_at_;
  std::string logged_;
  posix::Ticket ticket_;
};

}  // namespace gpl::peer
