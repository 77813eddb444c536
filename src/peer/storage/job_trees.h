#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "gpl/core/cluster_state.h"
#include "gpl/core/id.h"
#include "gpl/core/job.h"
#include "gpl/core/result.h"
#include "gpl/core/time.h"
#include "gpl/wire/client_message.h"
#include "peer/base/disk_reserve.h"
#include "peer/base/local_peer.h"
#include "peer/base/pool.h"
#include "peer/cluster/cluster_events.h"
#include "peer/cluster/links/mesh.h"
#include "peer/cluster/replicated_state.h"
#include "peer/storage/job_secrets.h"
#include "peer/storage/tree_intake.h"
#include "peer/storage/tree_pulls.h"

namespace gpl::peer {

/// The trees that this peer keeps: of jobs, for as long as the cluster knows them; and, as a second
/// holder, of jobs that another peer is just taking in. The jobs of a tree share one pin in the
/// store.
class JobTrees {
 public:
  struct Dependencies {
    const LocalPeer& local;
    Pool& pool;
    DiskReserve& disk;
    ReplicatedState& replicated;
    const Mesh& mesh;
    TreePins& pins;
    const JobSecrets& secrets;
    TreePulls& pulls;
    std::function<void(const DataSet&)> data_set_used;
    /// Removes these unpinned trees from the store, then calls `done`. `is_thorough`: also the
    /// remains of incomplete ones, and whatever was unpacked from their chunks.
    std::function<void(std::vector<ContentId>, bool is_thorough, std::function<void()> done)>
        collect;
  };

  JobTrees(Dependencies deps, ClusterEvents& events);

  /// It is whole here, and stays: for some job.
  bool is_pinned(const ContentId& tree) const { return pinned_.contains(tree); }
  bool is_pinned_for(JobId job, const ContentId& tree) const;
  /// Whether the tree is pinned as an input of a job for which `matches` holds.
  bool is_input_of(const ContentId& tree,
                   const std::function<bool(const JobRecord&)>& matches) const;
  void pin(JobId job, const ContentId& tree);
  void unpin(JobId job, const ContentId& tree);
  /// The trees that are pinned for the job, except its checkpoints. There are none while
  /// another job needs them.
  std::set<ContentId> pinned_inputs(const JobRecord& job) const;
  /// The job needs these no more: what nobody else does leaves the disk, and then `done` is told.
  /// `includes_cached`: also the trees that are not pinned here, such as forwarded uploads.
  void free(JobId job, std::vector<ContentId> trees, std::function<void()> done,
            bool includes_cached = false);
  /// Sees to it that these of its trees are whole here and pinned for it. `again`: also those that
  /// were, of which something has turned out to be damaged. Given up by `release` of what it
  /// returns, and need not be told then.
  std::uint64_t bring(const JobRecord& job, const std::vector<ContentId>& trees, bool again,
                      std::function<void(Status)> done);
  /// Linked peers, those first that have the tree or are about to.
  std::vector<PeerId> likely_holders(const ContentId& tree) const;
  /// Whether the peer has the role worker and runs no job with the tree.
  bool needs_proof(PeerId peer, const ContentId& tree) const;
  /// All of its pins go.
  void forgotten(JobId job);
  /// Those of a job that has ended, but for its checkpoints.
  void unpin_ended(const JobRecord& job);
  /// The log has it: its tree is kept if it is here.
  void submitted(const JobRecord& job);
  /// Pins again those trees of all jobs that are complete here. Pins need not survive a power loss.
  /// The pins of connected clients stay.
  void restore(const ClusterState& restored_state);
  /// Whether that is done, by a state that has caught up: before, a tree whose pin is not set anew
  /// yet could be collected.
  bool is_restored() const { return restored_; }

  /// Another peer asks for it. The tree stays pinned until the job's own pin takes over.
  void keep_copy(const wire::KeepCopy& asked, const std::function<void(Status)>& told);
  /// Those whose job never came: it was refused, or who took it is gone.
  void let_go_of_old();

 private:
  struct Held {
    std::uint64_t pin = 0;
    Moment since;
    std::vector<ContentId> trees;
  };
  std::set<ContentId> pinned_for(JobId job) const;
  void unpin_unused();
  void keep_trees(const wire::KeepCopy& asked, const std::function<void(Status)>& told);
  void hold_until_submitted(const wire::KeepCopy& asked, std::uint64_t pin);
  void release_after_pins(std::uint64_t pin);

  Dependencies deps_;
  std::map<JobId, std::set<ContentId>> of_jobs_;
  std::map<ContentId, std::set<JobId>> pinned_;  ///< the inverse
  std::map<RequestId, Held> held_;
  std::set<ContentId> failed_pins_;  ///< the next job tries again
  std::set<ContentId> unused_;       ///< their pins stay while `pinned_` is incomplete
  bool is_incomplete_ = false;
  bool asked_ = false;
  bool restored_ = false;
  posix::Timer restore_again_;
  Ticket restore_ticket_;
  Ticket ticket_;
};

}  // namespace gpl::peer
