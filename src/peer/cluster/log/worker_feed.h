#pragma once

#include <set>

#include "peer/cluster/log/replica.h"

namespace gpl::peer {

/// Decides which lazy followers need the leader's latest entries before their next lease
/// renewal. An omission only delays a worker. See docs/internals/raft.md.
class WorkerFeed {
 public:
  /// `state` already contains the entry.
  void applied(const ClusterState& state, const AppliedEntry& entry);
  /// Returns the workers that should receive the log now. A leader calls it after every event.
  std::set<PeerId> take_due(const ClusterState& state, Moment now);

 private:
  std::set<PeerId> busy_;  ///< they had an assignment at the last sweep, or have got one since
  std::set<PeerId> due_;
  bool has_changed_ = true;  ///< since the last sweep
  Moment next_sweep_;
};

}  // namespace gpl::peer
