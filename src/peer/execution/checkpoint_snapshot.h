#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "gpl/artifact/chunk_store.h"
#include "gpl/artifact/intake.h"
#include "gpl/core/attempt.h"
#include "gpl/core/job.h"
#include "gpl/core/result.h"

namespace gpl::peer {

/// By path: the last change time in nanoseconds, and how many different ones were seen.
using RewrittenFiles = std::map<std::string, std::pair<std::int64_t, int>>;

struct CheckpointOrder {
  JobId job;
  std::shared_ptr<const JobDescription> description;
  Fence attempt;
  std::string attempt_folder;
  ContentId previous;  ///< the task's own latest save, or ""
  /// For each path, how many consecutive calls found that the job was writing it.
  std::shared_ptr<std::map<std::string, int>> written;
  std::shared_ptr<RewrittenFiles> rewritten;  ///< during the same calls
  int disturbances = 0;  ///< how many consecutive calls have failed with Code::busy
  /// A node of a gang that has no checkpoint of its own, and therefore resumes from node 0's.
  bool follows_first_node = false;
  bool has_ended = false;
  bool saves_outputs = false;
  bool has_resume_point = false;  ///< the next attempt would not start from scratch
  bool saves_edits = false;
  /// Saves only a session's edits, and carries on the rest of `previous`.
  bool skips_directory = false;
  std::set<std::string> long_open = {};  ///< files that the job wrote throughout the last save
  ContentId older = {};                  ///< the previous generation, if it is recent
  std::shared_ptr<std::map<std::string, std::uint64_t>> first_sizes = {};  ///< of `written`
  /// Keeps what these calls have read, so that the next one reads only what has changed since.
  std::shared_ptr<std::optional<artifact::Intake>> intake = {};
  std::shared_ptr<std::uint64_t> intake_bytes = {};  ///< about as much as it has
};

struct StoredCheckpoint {
  ContentId tree;  ///< "": there is nothing to save
  bool has_only_outputs = false;
  bool has_outputs = false;
  bool is_new_generation = false;   ///< more than logs and small side files has changed
  bool is_doubtful = false;         ///< the job's last save looked incomplete
  std::uint64_t changed_bytes = 0;  ///< the job's next save probably needs as much
};

/// Stores the checkpoint and pins it for the job (blocking). An empty directory is not saved, nor
/// is one that a node has only restored from node 0. Fails with Code::busy if the job was writing,
/// and with Code::too_large if the copy would take room that the job needs.
Result<StoredCheckpoint> store_checkpoint(const artifact::ChunkStore& store,
                                          const CheckpointOrder& order,
                                          const std::atomic<bool>& interrupted);

}  // namespace gpl::peer
