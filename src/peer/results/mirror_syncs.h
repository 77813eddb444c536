#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "gpl/core/attempt.h"
#include "gpl/core/result.h"
#include "gpl/posix/loop.h"
#include "peer/base/pool.h"
#include "peer/results/mirror_folders.h"
#include "peer/storage/record_segments.h"

namespace gpl::peer {

/// Makes finished copies of output durable, in batches that share their syncs. Used on the loop's
/// thread.
class MirrorSyncs {
 public:
  using Done = std::function<void(const Result<MirrorFolders::Sizes>&)>;

  /// `cap_bytes` limits the size of each copy on disk.
  MirrorSyncs(posix::Loop& loop, Pool& pool, MirrorFolders folders, std::uint64_t cap_bytes)
      : loop_(loop), pool_(pool), folders_(std::move(folders)), cap_bytes_(cap_bytes) {}

  /// The copy's batch starts after `max_delay` at the latest, or when the previous batch ends.
  void add(FinishedMirror copy, Duration max_delay, Done done);
  /// Starts the next batch without delay, if the copy is waiting for one.
  void hurry(const Fence& attempt);
  /// Removes a copy's record or directory. If `is_writing`, this does nothing: `done` follows, and
  /// should call it again. Otherwise `done` is dropped.
  void remove(const Fence& attempt);
  void remove_directory(const Fence& attempt);
  RecordSegments& records() { return records_; }
  bool is_writing(const Fence& attempt) const { return writing_.contains(attempt); }

 private:
  void schedule(Duration max_delay);
  void write_batch();

  posix::Loop& loop_;
  Pool& pool_;
  MirrorFolders folders_;
  std::uint64_t cap_bytes_;
  RecordSegments records_{loop_, pool_, folders_.path()};
  std::map<Fence, std::pair<FinishedMirror, Done>> waiting_;
  std::set<Fence> writing_;
  std::optional<Moment> due_at_;
  posix::Timer next_batch_;
  Ticket ticket_;
};

}  // namespace gpl::peer
