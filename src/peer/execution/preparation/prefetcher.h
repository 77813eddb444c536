#pragma once

#include <cstddef>
#include <map>
#include <optional>

#include "peer/cluster/cluster_events.h"
#include "peer/execution/preparation/job_prefetch.h"

namespace gpl::peer {

/// Keeps a JobPrefetch for each of `likely_next_jobs`, and runs one at a time. Used on the loop's
/// thread.
class Prefetcher {
 public:
  Prefetcher(const JobPrefetch::Dependencies& deps, ClusterEvents& events, bool is_enabled);

 private:
  struct Entry {
    Moment expires_at;  ///< unless the job is still expected
    bool is_running = true;
    bool was_assigned = false;  ///< to this peer
    std::optional<JobPrefetch> prefetch = {};
  };

  void schedule();
  void reconcile();
  void start(const ClusterState& state, JobId job);

  JobPrefetch::Dependencies deps_;
  std::map<JobId, Entry> entries_;
  AttemptId latest_gpu_assignment_;
  std::size_t misses_ = 0;  ///< prefetched jobs that have not come since that assignment
  Moment resumes_at_;
  posix::Timer timer_;
  Ticket ticket_;
};

}  // namespace gpl::peer
