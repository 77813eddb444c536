#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <set>
#include <tuple>
#include <utility>
#include <vector>

#include "gpl/core/cluster_state.h"
#include "gpl/core/command.h"
#include "gpl/core/copies.h"
#include "gpl/posix/loop.h"
#include "peer/base/local_peer.h"
#include "peer/base/pool.h"
#include "peer/cluster/cluster_events.h"
#include "peer/cluster/replicated_state.h"
#include "peer/results/copy_store.h"

namespace gpl::peer {

/// Carries out this peer's part of `plan_copies`. It plans for tasks that end and copies that
/// change, and for all jobs when the members change and every ten minutes. Used on the loop's
/// thread.
class Replicator {
 public:
  struct Dependencies {
    const LocalPeer& local;
    ReplicatedState& replicated;
    CopyStore& output;
    CopyStore& files;
    CopyStore& trees;
    std::function<bool(PeerId)> is_linked;
  };

  Replicator(Dependencies dependencies, ClusterEvents& events);

  /// Stops copying what `gpl forget` deletes: files and checkpoints, and with `everything` output.
  void abandon(JobId job, bool everything);
  /// Stops copying output that a client has received, unless its last holder leaves.
  void expire_output(JobId job);

  Holding holding(const CopyItem& item, TaskId task) const {
    return store_of(item.kind).holding(item, task);
  }
  /// The number of items that should have two holders and have one. Each task's part counts. It
  /// lags by a few seconds, and is 0 on a cluster of one machine.
  std::uint64_t single_copies() const { return single_copies_; }
  /// The number of plans, fetches and records that are due or in progress.
  std::size_t pending() const;

  /// Another peer has just received stored data from this one.
  void note_served() { served_at_ = deps_.local.loop.now(); }
  Moment served_at() const { return served_at_; }

 private:
  struct JobTasks {
    JobId job;
    TaskRange tasks;
  };
  /// What the plans depend on besides the jobs: the state of each permanent peer.
  using Members = std::vector<std::tuple<PeerId, bool, bool, bool, bool>>;

  CopyStore& store_of(CopyKind kind) const;
  void applied(const Command& command, const Applied& result);
  void fetch_failed(const CopyFetch& fetch, CopyFailure failure);
  void forgotten(JobId job);
  void drop_arriving(JobId job, TaskRange tasks);
  void notice_members();
  void tick();
  std::vector<CopyItem> items_of(const ClusterState& state, const JobRecord& job,
                                 std::optional<TaskRange> tasks) const;
  void count(JobId job);

  void schedule(JobId job, TaskRange tasks);
  void schedule_run();
  void schedule_scan(Duration delay);
  void scan();
  void run();
  std::size_t plan_next(const ClusterState& state);
  /// Returns false if the store cannot take the fetches now.
  bool fetch(const CopyItem& item, const CopyPlan& plan);
  void propose_records();

  Dependencies deps_;
  std::map<JobId, std::vector<TaskRange>> collected_;  ///< merged by the next run
  std::deque<JobTasks> due_;
  std::map<CopyStore*, std::deque<JobTasks>> deferred_;  ///< until the store has capacity
  std::vector<command::Copied> records_;                 ///< to be proposed at the end of `run`
  std::size_t proposals_ = 0;  ///< records that are proposed and not applied yet
  std::set<std::pair<JobId, TaskId>> arriving_;  ///< by the latest plan of each task
  bool is_busy_ = false;       ///< the last run made many records

  std::set<std::pair<JobId, CopyKind>> abandoned_;
  std::set<JobId> expired_;
  std::set<CopyFetch> refused_;    ///< until the next periodic scan
  std::set<CopyFetch> postponed_;  ///< until the next scan
  std::set<JobId> declined_;       ///< the same

  Members members_;
  /// The inputs of later jobs are not planned yet: most of those jobs end within seconds, and their
  /// submission has made a copy. `next_old_before_` becomes the limit at the next tick.
  JobId old_before_;
  JobId next_old_before_;
  std::map<JobId, std::uint64_t> singles_;
  std::uint64_t single_copies_ = 0;
  std::set<JobId> changed_jobs_;  ///< since the last tick
  std::set<JobId> to_count_;      ///< at the next tick
  Moment served_at_;

  Moment scan_at_;
  Moment retry_refused_at_;
  posix::Timer next_run_;
  posix::Timer next_scan_;
  Ticket scan_ticket_;
  Ticket proposal_ticket_;
  Ticket ticket_;
};

}  // namespace gpl::peer
