#pragma once

#include <optional>
#include <vector>

#include "gpl/posix/loop.h"
#include "gpl/wire/client_message.h"
#include "peer/base/disk_reserve.h"
#include "peer/base/local_peer.h"
#include "peer/base/pool.h"
#include "peer/cluster/cluster_events.h"
#include "peer/cluster/links/far_sessions.h"
#include "peer/cluster/links/mesh.h"
#include "peer/cluster/peer_names.h"
#include "peer/cluster/replicated_state.h"
#include "peer/execution/history_scan.h"
#include "peer/execution/job_ages.h"
#include "peer/results/result_eviction.h"
#include "peer/results/result_store.h"
#include "peer/storage/data_sets.h"
#include "peer/storage/input_eviction.h"
#include "peer/storage/job_secrets.h"
#include "peer/storage/job_trees.h"

namespace gpl::peer {

/// What a peer lets go of as time passes: jobs that ended long ago, what they made and nobody
/// fetched, secrets, and content that nothing needs.
class Housekeeping {
 public:
  struct Dependencies {
    const LocalPeer& local;
    Pool& pool;
    DiskReserve& disk;
    ReplicatedState& replicated;
    const PeerNames& names;
    const Mesh& mesh;
    FarSessions& far;
    ResultStore& results;
    ResultEviction& eviction;
    const JobSecrets& secrets;
    JobTrees& trees;
    DataSets& data;
    InputEviction& input_eviction;
    std::optional<std::uint64_t> max_cache_bytes;
  };

  Housekeeping(const Dependencies& deps, ClusterEvents& events);

  /// Has what is many pruned at once, and room made on a full disk; all else goes by the hour.
  void look();
  /// Of jobs that have ended, or were never submitted: a Submit may be on its way. Requires the
  /// state.
  void drop_old_secrets();

 private:
  void each_hour();
  void prune();
  void spare_kept(PeerId peer, const Result<wire::Answer>& said);
  void propose_pruning();

  Dependencies deps_;
  JobAges ages_;
  HistoryScan scan_;
  /// Jobs that are about to be pruned.
  struct Pruning {
    std::vector<JobId> jobs;
    bool has_more = false;
    std::size_t awaited = 0;  ///< peers that have not said of which they keep files
  };
  std::optional<Pruning> pruning_;
  posix::Timer next_hour_;
  posix::Timer made_room_;
  posix::Timer tidied_;
  Ticket ticket_;
};

}  // namespace gpl::peer
