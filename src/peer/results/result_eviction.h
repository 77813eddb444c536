#pragma once

#include <sys/statvfs.h>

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
#include "peer/base/pool.h"
#include "peer/results/mirrors.h"
#include "peer/results/result_store.h"

namespace gpl::peer {

/// The free space of a file system, and the rules for stored results that depend on it.
struct DiskSpace {
  std::uint64_t free_bytes = 0;
  std::uint64_t total_bytes = 0;  ///< 0: unknown, which never counts as short

  static DiskSpace of(const std::string& directory);
  /// Counts a shortage of inodes as the same share of bytes.
  static DiskSpace of(const struct statvfs& status);

  /// Expired files are deleted while less than a tenth is free.
  bool is_short() const { return free_bytes < total_bytes / 10; }
  /// Fetched files and second copies are deleted while less than a tenth, or 10 GiB if that is
  /// less, is free.
  bool is_under_pressure() const;
  /// A second copy is accepted only if half as much again stays free, so that it is not deleted at
  /// once.
  bool has_room_for_copy(std::uint64_t bytes) const;
};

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
