#pragma once

#include <array>
#include <atomic>
#include <memory>
#include <mutex>
#include <string>

#include "gpl/artifact/chunk.h"
#include "gpl/artifact/manifest.h"
#include "gpl/core/time.h"
#include "gpl/posix/fd.h"

namespace gpl::artifact {

/// Small files that are created while their chunks arrive, before the tree's listing is known.
/// Unpacking then only has to name them. They are a cache beside the store: they are not synced,
/// errors are ignored, and only this process uses them. Thread-safe; it waits for the disk.
class EarlyFiles {
 public:
  explicit EarlyFiles(std::string directory) : directory_(std::move(directory)) {}

  /// Does nothing for a full chunk, which is most likely part of a larger file. `is_awaited`: a job
  /// is known to need it, so this counts as activity.
  void put(const Chunk& chunk, bool is_awaited = true);
  /// Moves the file with the entry's content to `name` in the directory `parent`, and sets its mode
  /// and time. Returns false if it has created nothing.
  bool take(const TreeEntry& entry, int parent, const std::string& name);
  /// Whether a transfer has put an awaited file in the last minute. It never waits.
  bool is_active() const;
  /// Removes the files of earlier processes, and those of this one with `all`, once it is inactive,
  /// or after an hour.
  void sweep(bool all);

 private:
  std::shared_ptr<const posix::Fd> current();
  std::mutex& lock_for(const Digest& id) { return file_locks_[DigestHash()(id) % 64]; }

  const std::string directory_;
  std::mutex mutex_;  ///< for the next three
  std::string name_;  ///< of the current directory, below `directory_`
  std::shared_ptr<const posix::Fd> current_;
  Instant created_at_;
  std::atomic<Instant> active_until_;
  std::array<std::mutex, 64> file_locks_;  ///< a file is not taken while it is being written
};

}  // namespace gpl::artifact
