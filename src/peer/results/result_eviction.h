#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "gpl/core/attempt.h"
#include "gpl/core/cluster_state.h"
#include "gpl/core/id.h"
#include "gpl/core/time.h"
#include "gpl/posix/loop.h"
#include "peer/base/disk_space.h"
#include "peer/base/pool.h"
#include "peer/results/mirrors.h"
#include "peer/results/result_store.h"

namespace gpl::peer {

/// Deletes stored results when the disk fills up: first files that a client has and copies of
/// output and files, oldest first, then expired files. It never deletes an irreplaceable
/// item, or a file that an unfinished job depends on. Used on the loop's thread.
class ResultEviction {
 public:
  struct Dependencies {
    posix::Loop& loop;
    ResultStore& results;
    std::function<const ClusterState*()> state;  ///< may return null
    /// Whether this worker is connected and stays, so that a copy is not needed at the moment.
    std::function<bool(PeerId)> keeps_originals;
    std::function<DiskSpace()> space;
    Mirrors* mirrors = nullptr;  ///< null: only files are deleted
    std::function<bool(const MirrorSubject&)> is_being_read = {};
  };

  explicit ResultEviction(Dependencies dependencies) : deps_(std::move(dependencies)) {}

  /// Starts deleting if space is short. Call it every few seconds. `age_of` is called only
  /// within this call.
  void check(const std::function<Duration(JobId)>& age_of);

 private:
  enum class Reason : std::uint8_t { used, copy, expired };
  struct Candidate {
    Reason reason = Reason::used;
    Instant kept_until;
    JobId job;
    Fence attempt;
  };

  std::optional<Reason> early_reason(const AttemptResults& results) const;
  bool has_original(PeerId worker, JobId job, const Fence& attempt, CopyKind kind) const;
  void evict_next();
  void evict_output(const ClusterState& state);

  Dependencies deps_;
  std::deque<Candidate> candidates_;
  Fence last_examined_;  ///< by `evict_output`
  posix::Timer rest_;    ///< pending while no new search is due
  Ticket ticket_;
};

}  // namespace gpl::peer
