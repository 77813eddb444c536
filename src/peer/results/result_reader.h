#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "gpl/artifact/chunk_store.h"
#include "gpl/artifact/manifest.h"
#include "gpl/core/id.h"
#include "gpl/core/result.h"
#include "gpl/wire/client_message.h"
#include "peer/base/local_peer.h"
#include "peer/base/pool.h"
#include "peer/cluster/replicated_state.h"
#include "peer/results/result_store.h"
#include "peer/storage/job_trees.h"
#include "peer/storage/local_attempts.h"

namespace gpl::peer {

/// Lists and reads what this peer stores of a job's files: collected output files, second copies
/// and checkpoints. Used on the loop's thread. Callbacks are dropped with their `guard`.
class ResultReader {
 public:
  struct Dependencies {
    const LocalPeer& local;
    Pool& pool;
    ReplicatedState& replicated;
    const artifact::ChunkStore& store;
    const LocalAttempts& attempts;
    ResultStore& results;
    JobTrees& trees;
  };

  explicit ResultReader(const Dependencies& dependencies) : deps_(dependencies) {}

  /// Lists the files of all attempts, so a path may appear more than once. Files that a manifest
  /// names and this peer lacks have no holder. `done` may be called within the call.
  void list(JobId job, std::optional<TaskRange> tasks, const Ticket& guard,
            std::function<void(wire::Results)> done);

  /// Lists the files and directories that the job was submitted with. Code::not_found if this peer
  /// does not keep them, and Code::busy if it does not know yet. `done` is called later.
  void list_source(const JobRecord& job, const wire::AskResults& request, const Ticket& guard,
                   std::function<void(Result<wire::Results>)> done);

  /// Answers a request that has `results`. A file that turns out to be missing or damaged is marked
  /// in the store. `done` is never called within the call.
  void read(wire::FetchChunks request, bool compress, const Ticket& guard,
            std::function<void(Result<wire::ChunksAre>)> done);

 private:
  Dependencies deps_;
  /// The tree that was read last: a download asks for it once for each bundle.
  ContentId cached_tree_;
  std::shared_ptr<const artifact::Manifest> cached_manifest_;
  Ticket ticket_;
};

}  // namespace gpl::peer
