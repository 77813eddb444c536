#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "peer/cluster/cluster.h"
#include "peer/execution/keeper_link.h"
#include "peer/execution/measurement/job_monitor.h"

namespace gpl::peer {

/// Stops the attempts in which no node has printed or written for the job's --stall-limit. The
/// nodes of a gang share their silence through the state. A new instance starts every count from
/// zero. Used on the loop's thread; files and processes are read in the pool.
class StallLimits {
 public:
  struct Dependencies {
    const LocalPeer& local;
    Pool& pool;
    Cluster& cluster;
    const JobMonitor& jobs;
    KeeperLink& keeper;
  };
  explicit StallLimits(const Dependencies& deps);

 private:
  /// The last sample of one attempt.
  struct Activity {
    /// Takes the next sample. Blocks.
    void measure(const std::string& directory, pid_t first_process, Duration limit, Moment now);

    Moment active_at;
    Moment sampled_at = {};
    std::uint64_t out_bytes = 0;
    std::uint64_t err_bytes = 0;
    std::uint64_t written_bytes = 0;
    bool is_stopped = false;
  };

  void check();
  void judge(const Fence& attempt, Duration limit, const Activity& sample);
  void stop_attempt(const Fence& attempt);

  Dependencies deps_;
  std::map<Fence, Activity> attempts_;
  Strand samples_{deps_.pool};
  Ticket ticket_;
};

}  // namespace gpl::peer
