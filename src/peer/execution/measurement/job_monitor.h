#pragma once

#include <future>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "gpl/wire/keeper_message.h"
#include "peer/cluster/cluster.h"
#include "peer/execution/measurement/gpu_monitor.h"
#include "peer/execution/measurement/job_meter.h"
#include "peer/execution/measurement/resource_store.h"
#include "peer/execution/measurement/tree_probe.h"

namespace gpl::peer {

/// Samples the jobs that run on this machine at every tick, and keeps the results. Used on the
/// loop's thread. Processes are read on a detached thread, because a hung driver can block that.
class JobMonitor {
 public:
  struct Dependencies {
    const LocalPeer& local;
    Pool& pool;
    Cluster& cluster;
    const GpuMonitor& gpus;
    Duration idle_after;
  };
  explicit JobMonitor(const Dependencies& deps);
  ~JobMonitor();
  JobMonitor(const JobMonitor&) = delete;
  JobMonitor& operator=(const JobMonitor&) = delete;

  void take(const wire::from_keeper::Running& running);
  void take(const wire::from_keeper::Ended& ended);
  void keeper_lost() { attempts_.clear(); }

  /// Returns the measurements that are in progress. They supersede this machine's stored record.
  std::optional<wire::MachineResources> live_resources_of(const JobRecord& job) const;
  std::vector<wire::IdleGpu> idle_gpus() const;
  /// Returns the first process of each attempt in which that is running.
  std::map<Fence, pid_t> first_processes() const;
  ResourceStore& store() { return store_; }

 private:
  struct Attempt {
    JobId job;
    Instant started_at;
    pid_t pid = 0;
    std::shared_ptr<TreeProbe> tree;  ///< null if its first process has exited
    std::optional<TimedUsage> last = {};
    std::uint64_t peak_mapped_file_bytes = 0;
  };
  struct Job {
    JobMeter meter;
    bool shares_process = false;  ///< a warm interpreter has also run earlier calls
    Moment next_save_at;
    bool is_saved = false;  ///< nothing has changed since
  };

  /// Returns null if the state does not show the attempt yet, or no longer does.
  Job* find_or_open(JobId id, const Fence& attempt, Instant started_at);
  void start_round();
  void await_round(int polls_left);
  void finish_round();
  void report_gpu_time();
  /// Has an entry for every job that is assigned to this machine.
  std::map<JobId, JobMeter::HeldGpus> held_gpus(const ClusterState& state) const;
  void save(JobId id, Job& job);

  Dependencies deps_;
  ResourceStore store_;
  std::map<Fence, Attempt> attempts_;
  std::map<JobId, Job> jobs_;
  std::map<JobId, GpuTime> unreported_;
  Moment next_report_at_;
  std::future<void> round_;
  posix::Timer poll_;
  Ticket ticket_;
};

}  // namespace gpl::peer
