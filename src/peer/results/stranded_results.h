#pragma once

#include "peer/base/local_peer.h"
#include "peer/base/pool.h"
#include "peer/cluster/cluster.h"
#include "peer/results/result_store.h"
#include "peer/results/salvage.h"
#include "peer/storage/storage.h"

namespace gpl::peer {

/// Whether a recovery has discarded the job, and files of this attempt may still need collecting.
bool is_stranded_uncollected(const ClusterState& state, const ResultStore& results,
                             const LocalAttempt& attempt);

/// `gpl peers recover` discards the jobs that the recovered peer did not know, so no request can
/// reach their results. This keeps the irreplaceable ones for the private queue. Used on the loop's
/// thread.
class StrandedResults {
 public:
  StrandedResults(const LocalPeer& local, Cluster& cluster, Storage& storage, ResultStore& results);
  StrandedResults(const StrandedResults&) = delete;
  StrandedResults& operator=(const StrandedResults&) = delete;

 private:
  void reconcile();
  void salvage(std::uint64_t epoch, Result<std::vector<JobHoldings>> logged);
  void retry_later(const Error& error);
  void remove_originals(const Result<std::vector<JobId>>& kept);

  const LocalPeer& local_;
  Cluster& cluster_;
  Storage& storage_;
  ResultStore& results_;
  std::uint64_t checked_epoch_ = 0;
  bool is_busy_ = false;
  posix::Timer retry_;
  Ticket ticket_;
};

}  // namespace gpl::peer
