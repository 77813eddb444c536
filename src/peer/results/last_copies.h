#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "gpl/core/cluster_state.h"
#include "gpl/core/copies.h"
#include "peer/results/replicator.h"

namespace gpl::peer {

/// Collects, job by job, what this peer still has to hand over before it leaves.
class LastCopies {
 public:
  LastCopies(PeerId self, const Replicator& replicator) : self_(self), replicator_(&replicator) {}

  void add(const ClusterState& state, const JobRecord& job);
  /// Adds a job whose results the state does not record, so that no other peer can copy them.
  void add_unrecorded(JobId job, CopyKind kind);
  /// Adds what an ephemeral worker has handed over. Others copy it only after that worker's report.
  void add_unreported(JobId job, CopyKind kind);
  /// Takes what was salvaged, or needs no salvage, off the losses: all files and checkpoints, and
  /// the output of these jobs.
  void exclude_salvaged(const std::set<JobId>& with_output);

  /// The number of items, counting each task's part.
  std::uint64_t count() const { return count_; }
  /// The most hopeful state of any item. HandOverState::done if there is none.
  HandOverState outlook() const { return outlook_; }

  /// What would be lost, one line for each job and kind, such as "the checkpoint of job 7". Names
  /// at most 20 jobs.
  std::vector<std::string> losses() const { return describe(losses_); }
  /// The losses that an unfinished job depends on.
  std::vector<std::string> needed_losses() const { return describe(needed_); }

 private:
  using Losses = std::map<JobId, std::map<CopyKind, std::string>>;
  static std::vector<std::string> describe(const Losses& losses);

  PeerId self_;
  const Replicator* replicator_;
  std::uint64_t count_ = 0;
  HandOverState outlook_ = HandOverState::done;
  Losses losses_;
  Losses needed_;
};

}  // namespace gpl::peer
