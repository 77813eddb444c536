#pragma once

#include <deque>
#include <functional>
#include <vector>

#include "gpl/core/cluster_state.h"
#include "peer/execution/job_ages.h"

namespace gpl::peer {

/// One pass over the ended jobs, which finds those that exceed the history limits. It looks at each
/// job once, and continues with the jobs that end later.
///
/// An attached call exceeds the limit on jobs once that many jobs have ended after it. For any
/// other job, later attached calls do not count. Lowering the limit spares nothing beyond it.
class HistoryScan {
 public:
  struct Step {
    std::vector<JobId> jobs;  ///< for one command::Prune
    bool has_more = false;
  };

  /// Skips jobs with an irreplaceable checkpoint or value, up to HistoryLimits::max_jobs of them.
  /// The caller must check for output files, whose use only their holders know.
  /// `short_of_space` has the peers whose disks need the room of old jobs.
  Step next(const ClusterState& state, const JobAges& ages,
            const std::function<bool(JobId)>& is_value_fetched,
            const std::vector<PeerId>& short_of_space);
  /// Starts a new pass, which still notices that the limit was lowered.
  void restart();

 private:
  using End = ClusterState::Ends::value_type;

  End last_seen_;
  std::uint64_t limit_ = 0;
  std::uint64_t last_cut_off_ = 0;  ///< the newest end that a lowered limit has excluded
  // Oldest first.
  std::deque<End> calls_;
  std::deque<JobId> others_;
  std::deque<JobId> spared_;
};

}  // namespace gpl::peer
