#pragma once

#include <functional>
#include <map>
#include <set>

#include "gpl/artifact/chunk_store.h"
#include "gpl/core/id.h"
#include "gpl/core/requirement.h"
#include "gpl/core/result.h"
#include "peer/base/pool.h"
#include "peer/cluster/cluster_events.h"
#include "peer/cluster/replicated_state.h"
#include "peer/storage/tree_intake.h"

namespace gpl::peer {

/// Pins the trees that this peer has composed from a job's files and its inputs, until the job
/// ends. The replicated state does not name these trees, so the pins in the store are the only
/// record of them after a restart. Used on the loop's thread.
class InputPins {
 public:
  InputPins(TreePins& pins, ReplicatedState& replicated, ClusterEvents& events);

  /// Finds the pins of earlier processes (blocking).
  Status restore(const artifact::ChunkStore& store);
  /// Calls `done` once the tree is pinned, or cannot be.
  void pin(JobId job, const ContentId& tree, std::function<void(Status)> done);
  /// Pins it only until that attempt's outcome is recorded.
  void pin(JobId job, const Fence& attempt, const ContentId& tree,
           std::function<void(Status)> done);
  /// Unpins the trees of an attempt early.
  void unpin(const Fence& attempt);
  std::set<ContentId> pinned_for(JobId job) const;
  /// Each tick does this too.
  void unpin_ended();
  /// Records that the store may get copies of the job's inputs, which outlast their pins.
  void note_fetch(JobId job) { fetched_for_.insert(job); }
  /// Whether it may have any. The first call also covers those from earlier processes.
  bool take_fetch(JobId job);

 private:
  TreePins& pins_;
  ReplicatedState& replicated_;
  std::map<JobId, std::set<ContentId>> trees_;
  std::set<std::tuple<JobId, Fence, ContentId>> of_attempts_;
  std::set<JobId> fetched_for_;
  bool may_have_earlier_copies_ = true;
  Ticket ticket_;
};

}  // namespace gpl::peer
