#pragma once

#include <functional>
#include <utility>

#include "gpl/core/result.h"
#include "peer/base/local_peer.h"
#include "peer/base/pool.h"
#include "peer/clients/job_deletion.h"
#include "peer/clients/lingering_followers.h"
#include "peer/clients/queue_counters.h"
#include "peer/cluster/cluster.h"
#include "peer/execution/execution.h"
#include "peer/pools/pool_drivers.h"
#include "peer/storage/storage.h"

namespace gpl::peer {

/// The subsystems as request handlers see them, and the state that client sessions share. It must
/// outlive the sessions.
struct ClientContext {
  using Leave = std::function<void(std::function<void(Status)>)>;

  ClientContext(const LocalPeer& local_peer, Cluster& its_cluster, Storage& its_storage,
                JobResults& its_results, Execution& its_execution, Leave leave_cluster)
      : local(local_peer),
        cluster(its_cluster),
        storage(its_storage),
        results(its_results),
        execution(its_execution),
        leave(std::move(leave_cluster)) {}

  const LocalPeer& local;
  Cluster& cluster;
  Storage& storage;
  JobResults& results;
  Execution& execution;
  /// Removes this peer from its cluster and reports the result. After a success, the process exits.
  Leave leave;
  /// Whether this peer is new, and the cluster may still lack its feature level or full offer.
  std::function<bool()> is_settling = [] { return false; };
  LingeringFollowers lingering{local.loop};
  JobDeletion deletion{local, cluster, storage, results.store(), execution};
  PoolDrivers pools{local, cluster};
  QueueCounters counters{cluster.replicated(), cluster.events()};
  Ticket ticket = {};  ///< guards work that continues after its session has ended
};

}  // namespace gpl::peer
