#pragma once

#include <cstddef>
#include <map>
#include <mutex>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "gpl/artifact/early_sync.h"
#include "gpl/posix/fd.h"
#include "gpl/transfer/download_target.h"

namespace gpl::transfer {

/// Writes downloaded files into a private directory, with their modes, times and holes. The caller
/// must sync them. Links are created last, so that no file is written through one.
class DirectoryTarget : public DownloadTarget {
 public:
  /// `paths` has one path for each file, relative to `root`. With `resumes`, the directory may hold
  /// regular files from an earlier download, and their chunks are kept where the hashes match.
  DirectoryTarget(posix::Fd root, std::vector<std::string> paths, bool resumes)
      : root_(std::move(root)), paths_(std::move(paths)), resumes_(resumes) {}

  std::vector<FileChunk> prepare(const Files& files, Failures& failures) override;
  Status put(const Files& files, FileChunk where, const artifact::Chunk& chunk) override;
  void finish(const Files& files, Failures& failures) override;

 private:
  Status make_parents(const std::string& path);
  Status prepare_file(const wire::ResultFile& file, std::size_t number,
                      std::vector<FileChunk>& needed) const;

  posix::Fd root_;
  std::vector<std::string> paths_;
  bool resumes_;
  std::set<std::string> directories_;
  std::mutex mutex_;                                        ///< guards `early_syncs_`
  std::map<std::size_t, artifact::EarlySync> early_syncs_;  ///< by file
};

}  // namespace gpl::transfer
