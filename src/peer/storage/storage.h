#pragma once

#include <deque>
#include <memory>

#include "gpl/artifact/chunk_store.h"
#include "gpl/artifact/unpacked_trees.h"
#include "gpl/auth/key.h"
#include "gpl/core/attempt.h"
#include "gpl/core/result.h"
#include "peer/base/disk_reserve.h"
#include "peer/base/event.h"
#include "peer/base/local_peer.h"
#include "peer/base/pool.h"
#include "peer/cluster/cluster.h"
#include "peer/cluster/links/far_sessions.h"
#include "peer/storage/data_sets.h"
#include "peer/storage/input_eviction.h"
#include "peer/storage/input_pins.h"
#include "peer/storage/job_secrets.h"
#include "peer/storage/job_trees.h"
#include "peer/storage/local_attempts.h"
#include "peer/storage/recent_uploads.h"
#include "peer/storage/staging.h"
#include "peer/storage/stored_variables.h"
#include "peer/storage/tree_intake.h"
#include "peer/storage/tree_pulls.h"

namespace gpl::peer {

/// Owns the files of jobs on this peer: trees, data sets, secrets, and attempt directories.
/// Used on the loop's thread. It must outlive Execution.
class Storage {
 public:
  /// Opens the chunk store (blocking). Secrets are encrypted to `own`, this peer's static key pair.
  static Result<std::unique_ptr<Storage>> open(const LocalPeer& local, Cluster& cluster,
                                               const auth::KeyPair& own,
                                               bool evicts_inputs = false);

  Storage(const Storage&) = delete;
  Storage& operator=(const Storage&) = delete;

  /// Creates the directory of attempts and finds the pins of earlier processes (blocking).
  Status restore();

  DiskReserve& disk() { return disk_; }
  artifact::ChunkStore& store() { return store_; }
  artifact::UnpackedTrees& unpacked() { return unpacked_; }
  Pool& pool() { return pool_; }
  LocalAttempts& attempts() { return attempts_; }
  TreePins& pins() { return pins_; }
  InputPins& input_pins() { return input_pins_; }
  Staging& staging() { return staging_; }
  FarSessions& bulk() { return bulk_; }
  JobSecrets& secrets() { return secrets_; }
  RecentUploads& uploads() { return uploads_; }
  TreePulls& pulls() { return pulls_; }
  JobTrees& trees() { return trees_; }
  StoredVariables& variables() { return variables_; }
  DataSets& data() { return data_; }
  InputEviction& eviction() { return eviction_; }

 private:
  Storage(const LocalPeer& local, Cluster& cluster, const auth::KeyPair& own,
          artifact::ChunkStore store, bool evicts_inputs);

  const LocalPeer& local_;
  DiskReserve disk_;

  // Work on the pool may refer to these two members, and must own everything else that it uses.
  // Every component that submits work is destroyed before the pool, and interrupts its work then.
  // The pool joins its threads before these two are destroyed.
  artifact::ChunkStore store_;
  artifact::UnpackedTrees unpacked_;
  Pool pool_;

  LocalAttempts attempts_;
  TreePins pins_;
  InputPins input_pins_;
  Staging staging_;
  JobSecrets secrets_;
  RecentUploads uploads_;
  FarSessions bulk_;  ///< separate connections, so that output does not wait behind trees
  std::deque<FarSessions> lanes_;  ///< further connections for large pulls
  TreePulls pulls_;
  JobTrees trees_;
  StoredVariables variables_;
  DataSets data_;
  InputEviction eviction_;
  Ticket ticket_;
};

}  // namespace gpl::peer
