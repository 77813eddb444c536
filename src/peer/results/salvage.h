#pragma once

#include <optional>
#include <string>
#include <vector>

#include "gpl/artifact/chunk_store.h"
#include "gpl/attempt/salvaged_job.h"
#include "gpl/core/cluster_state.h"
#include "peer/base/local_peer.h"
#include "peer/results/result_store.h"
#include "peer/storage/job_trees.h"
#include "peer/storage/local_attempts.h"

/// Selects what a leaving peer keeps for the private queue: all that it stores of each task with an
/// irreplaceable item. Age does not count, because the retention time starts again.
namespace gpl::peer {

/// This peer's items of one job. It refers to nothing else, so any thread can use it.
struct JobHoldings {
  struct Attempt {
    std::string directory;
    AttemptResults results;
    bool is_collected = true;
    // Whether a peer that is up and stays has these files:
    bool has_declared_copy = false;
    bool has_full_copy = false;
  };
  struct Checkpoint {
    command::Checkpoint saved;
    bool has_other_copy = false;
  };

  JobRecord job;
  Outcome outcome;
  std::vector<Attempt> attempts;
  std::vector<Checkpoint> checkpoints;
  std::string value_directory;  ///< has the standard output of what may be a spawned call
  std::optional<StoredRecord> value_record;  ///< if set, it has that output instead
  bool is_value_irreplaceable = false;
};

struct SalvageSources {
  const LocalPeer& local;
  const ResultStore& results;
  const LocalAttempts& attempts;
  const JobTrees& trees;
};

/// Whether the job's standard output may be the value of a spawned call.
bool may_be_spawned(const JobRecord& job);
/// Returns the first failure among the job's tasks. A job that has not ended counts as lost.
Outcome salvaged_outcome(const ClusterState& state, const JobRecord& job);

/// Returns nothing if the job cannot have an irreplaceable item here. It may have been pruned.
std::optional<JobHoldings> find_holdings(const SalvageSources& sources, const ClusterState& state,
                                         JobId id);

/// Lays out each job's files as `gpl get` would, and leaves out jobs with nothing to keep
/// (blocking).
Result<std::vector<attempt::SalvagedJob>> select_salvage(const std::vector<JobHoldings>& holdings,
                                                         const artifact::ChunkStore& store);

}  // namespace gpl::peer
