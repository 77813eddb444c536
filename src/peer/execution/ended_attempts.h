#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <set>
#include <vector>

#include "gpl/core/attempt.h"
#include "gpl/core/job.h"
#include "gpl/core/result.h"
#include "gpl/posix/loop.h"
#include "gpl/wire/client_message.h"
#include "peer/base/local_peer.h"
#include "peer/base/pool.h"
#include "peer/cluster/cluster_events.h"
#include "peer/cluster/replicated_state.h"
#include "peer/execution/handover/handover.h"
#include "peer/execution/keeper_link.h"
#include "peer/execution/output/output_feed.h"
#include "peer/execution/output/own_records.h"
#include "peer/results/mirrors.h"
#include "peer/results/replicator.h"
#include "peer/results/result_store.h"
#include "peer/storage/local_attempts.h"
#include "peer/storage/staging.h"

namespace gpl::peer {

/// What attempts that have ended here made is put away, and their folders go once nobody needs them
/// any more.
class EndedAttempts {
 public:
  struct Dependencies {
    const LocalPeer& local;
    ReplicatedState& replicated;
    LocalAttempts& attempts;
    Staging& staging;
    ResultStore& results;
    KeeperLink& keeper;
    OutputWatch& watch;
    Mirrors& mirrors;
    OwnRecords& records;
    Replicator& replicator;
    Handover& handover;
    /// The attempt's files are durable, or cannot be synced now, and its end may be reported.
    std::function<void(const Fence&, TaskResults)> saved;
  };

  /// The output of the last `max_delivered_jobs` jobs that attached clients have received stays for
  /// gpl logs. The limit keeps a loop of runs from filling the disk. Calls are counted separately.
  EndedAttempts(const Dependencies& deps, ClusterEvents& events, std::size_t max_delivered_jobs);

  /// Now and then: at those that have changed, or could not be put away so far.
  void look();
  /// At all of them: the state was replaced.
  void look_at_all();
  /// The cluster does not know it any more.
  void forgotten(JobId job);
  /// The attempt has ended, or the cluster has its outcome.
  void look_at(const Fence& fence);
  /// Returns whether an ended attempt has left output and files on this peer.
  TaskResults results_of(const LocalAttempt& attempt) const;
  /// The attempt's last checkpoint was saved or has failed, so its files may be collected.
  void checkpoint_saved(const Fence& fence);
  /// Whether this or an earlier process has moved files out of the attempt's work directory.
  bool has_begun_collecting(const Fence& fence) const;
  /// Whether a lost attempt was stopped in an orderly way, so that its checkpoint can be saved.
  bool has_last_save(const Fence& fence) const;
  /// See Handover::Dependencies::finished.
  void handed_over(const Fence& fence, TaskResults results);
  /// An attached client has received all the job's output from this peer.
  void delivered(JobId job);
  /// Deletes the job's attempts and copies on this peer.
  void discard_job(JobId job);

 private:
  void look_at_some();
  void discard(const Fence& fence);
  void discard_expired();
  bool awaits_checkpoint(const LocalAttempt& attempt, const JobRecord& job) const;
  void collect(const LocalAttempt& attempt, const JobRecord& job);
  std::string doubt_about(const LocalAttempt& attempt) const;
  void report(const Fence& fence);
  std::uint64_t output_bytes(const LocalAttempt& attempt) const;
  void drop_if_empty(const Fence& fence);
  void drop_old_replicas(JobId job, TaskId task);
  void seal(ManifestRequest request, bool needs_manifest);
  void finish(const Fence& fence, const Status& status);
  void cleared(const Fence& fence);
  void block_work(const Fence& fence, int tries);

  Dependencies deps_;
  std::size_t max_delivered_jobs_;
  std::set<Fence> checkpointed_;            ///< until the cluster has their outcome
  std::set<Fence> collecting_;              ///< what they made is not found yet
  std::set<Fence> clearing_;                ///< their work folders go
  std::set<Fence> to_discard_;              ///< once that is so
  std::deque<JobId> delivered_;             ///< oldest first
  std::deque<JobId> delivered_calls_;       ///< the same for function calls
  std::deque<Fence> expired_;               ///< of jobs that have left these two
  std::set<Fence> due_;                     ///< to be looked at, some a turn
  std::set<Fence> later_;                   ///< by the next `look`
  std::map<Fence, posix::Timer> blocking_;  ///< see `block_work`
  posix::Timer next_turn_;
  posix::Timer next_expiry_;
  Ticket ticket_;
};

}  // namespace gpl::peer
