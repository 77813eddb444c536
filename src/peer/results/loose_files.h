#pragma once

#include <functional>
#include <vector>

#include "gpl/artifact/chunk_store.h"
#include "gpl/core/result.h"
#include "gpl/wire/client_message.h"
#include "peer/base/local_peer.h"
#include "peer/base/pool.h"
#include "peer/cluster/replicated_state.h"
#include "peer/results/result_store.h"
#include "peer/storage/job_trees.h"
#include "peer/storage/local_attempts.h"

/// The files of a job that have no manifest, because their attempt still runs, and reading by
/// wire::FetchFile. Nothing is cached.
namespace gpl::peer {

/// Must outlive the requests that use it.
struct LooseFileSources {
  const LocalPeer& local;
  Pool& pool;
  ReplicatedState& replicated;
  const artifact::ChunkStore& store;
  LocalAttempts& attempts;
  ResultStore& results;
  JobTrees& trees;
};

/// Told at once where there can be none.
void list_uncollected_files(const LooseFileSources& sources, JobId job, const Ticket& asker,
                            std::function<void(Result<std::vector<wire::ResultFile>>)> told);

/// The newest of that name, collected or not; also the lines of the job's tasks.
/// Code::not_found, io.
void read_job_file(const LooseFileSources& sources, const wire::FetchFile& asked,
                   const Ticket& asker, std::function<void(Result<wire::FilePiece>)> told);

}  // namespace gpl::peer
