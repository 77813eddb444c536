#pragma once

#include <cstddef>
#include <optional>

#include "gpl/core/gpu_idle.h"
#include "peer/cluster/cluster.h"
#include "peer/execution/keeper_link.h"
#include "peer/execution/measurement/gpu_monitor.h"

namespace gpl::peer {

/// Passes the cards' load to a GpuIdleWatch at every tick, and performs its actions. Used on the
/// loop's thread.
class IdleLimits {
 public:
  struct Dependencies {
    const LocalPeer& local;
    Cluster& cluster;
    const GpuMonitor& gpus;
    KeeperLink& keeper;
  };
  IdleLimits(const Dependencies& deps, std::optional<Duration> worker_limit);

 private:
  GpuIdleWatch::Loads loads(const ClusterState& state) const;
  void check();

  Dependencies deps_;
  GpuIdleWatch watch_;
  std::size_t open_proposals_ = 0;
  Ticket ticket_;
};

}  // namespace gpl::peer
