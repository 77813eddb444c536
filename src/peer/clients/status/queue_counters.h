#pragma once

#include <set>
#include "gpl/wire/load_message.h"
#include "peer/cluster/cluster_events.h"
#include "peer/cluster/replicated_state.h"

namespace gpl::peer {

/// Counts the outcomes and waiting times of the whole cluster's jobs, as this peer applies them.
class QueueCounters {
 public:
  QueueCounters(const ReplicatedState& replicated, ClusterEvents& events);

  /// Only `ends`, `waits` and `total_wait` are set.
  const wire::QueueStatistics& counts() const { return counts_; }

 private:
  void count_wait(const ClusterState& state, AttemptId assignment);

  wire::QueueStatistics counts_;
  std::set<JobId> assigned_ahead_;  ///< unfinished jobs, which may return to the queue unstarted
  Ticket ticket_;
};

/// Whether no attempt of the job has started or ended.
inline bool has_never_run(const JobRecord& job) {
  return job.ended_count == 0 && !job.started_at && job.attempt_peers->empty();
}

}  // namespace gpl::peer
