#pragma once

#include <set>
#include <string>

#include "gpl/core/result.h"

namespace gpl::artifact {

/// Makes many files durable at once. A few files are synced one by one, after their write-out has
/// been started together. Many files cost one syncfs(2) for each root's file system instead.
class SyncBatch {
 public:
  /// Adds the content of the file `path` below the directory `root`, and its name. A link has only
  /// a name.
  void add_file(const std::string& root, const std::string& path);
  /// Adds `root` and the directories between it and `path`.
  void add_name(const std::string& root, const std::string& path);

  /// Blocks until everything that was added survives a power loss. Paths that no longer exist are
  /// skipped, as are file systems that cannot sync. Fails with Code::io.
  Status sync() const;

 private:
  bool is_large() const;
  bool needs_paths() const;
  Status sync_together() const;

  std::set<std::string> roots_;
  std::set<std::string> files_;  ///< this and the next grow only while `needs_paths`
  std::set<std::string> directories_;
};

}  // namespace gpl::artifact
