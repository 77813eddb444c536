#pragma once

#include <functional>

#include "peer/cluster/cluster.h"
#include "peer/execution/execution.h"
#include "peer/storage/storage.h"

namespace gpl::peer {

/// Stops this machine's attempts while it shuts down, and waits until the cluster has their last
/// checkpoints and outcomes. Whatever does not finish in time stays with the keeper, and is
/// reported after the reboot. Used on the loop's thread.
class Shutdown {
 public:
  /// `finished` is called once, from the loop.
  Shutdown(const LocalPeer& local, Cluster& cluster, Storage& storage, Execution& execution,
           std::function<void()> finished);

 private:
  void step();
  bool is_finished();

  const LocalPeer& local_;
  Cluster& cluster_;
  Storage& storage_;
  Execution& execution_;
  std::function<void()> finished_;
  Moment started_at_;
  Moment running_at_;  ///< when an attempt was last seen to run
  posix::Timer next_step_;
};

}  // namespace gpl::peer
