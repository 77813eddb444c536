#pragma once

#include <string>

#include "gpl/core/result.h"
#include "peer/base/disk_reserve.h"
#include "peer/base/local_peer.h"
#include "peer/cluster/links/mesh.h"
#include "peer/cluster/replicated_state.h"
#include "peer/execution/lender.h"
#include "peer/execution/preparation/pending_attempts.h"
#include "peer/storage/input_eviction.h"
#include "peer/storage/job_secrets.h"
#include "peer/storage/job_trees.h"

namespace gpl::peer {

/// Decides what to do when an attempt's data cannot be fetched or stored. Used on the loop's
/// thread.
class FetchFaults {
 public:
  struct Dependencies {
    const LocalPeer& local;
    DiskReserve& disk;
    ReplicatedState& replicated;
    const Mesh& mesh;
    const JobSecrets& secrets;
    JobTrees& trees;
    InputEviction& eviction;
    const Lender& lender;
  };

  explicit FetchFaults(const Dependencies& deps) : deps_(deps) {}

  /// Returns which of the task's data this peer lacks and only unreachable peers have, or "".
  std::string unreachable_data(JobId id, TaskId task) const;
  /// An attempt that fails then goes back into the queue, for another machine or for later.
  bool is_disk_full_for_long() const;
  /// Adds the attempt to `retries` and returns true, unless the error is final. A full disk is
  /// retried for a while, and other errors once, after making room.
  bool tries_again(const Fence& attempt, const Error& why, bool& failed_once, RetryQueue& retries);

 private:
  Dependencies deps_;
};

}  // namespace gpl::peer
