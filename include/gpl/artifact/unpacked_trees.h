#pragma once

#include <condition_variable>
#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "gpl/artifact/chunk_store.h"

namespace gpl::artifact {

/// Trees as folders that nobody writes to, made once for all who use them: the lower layer of
/// private copies, Python environments. A file that a recent one has just so is a second name of
/// that. They are not synced, so those of an earlier boot count for nothing. For any thread of one
/// process; all of it waits for the disk.
class UnpackedTrees {
 public:
  /// In a folder below `folder` that is named by `boot`. The store outlives it.
  UnpackedTrees(const ChunkStore& store, std::string folder, const std::string& boot);

  /// How a tree lies here, if not as it is.
  struct Form {
    std::string name;  ///< letters and digits
    std::function<void(Manifest&)> adjust;
    /// Given the folder, and the path that it will have.
    std::function<Status(const Manifest&, const std::string& made, const std::string& path)> finish;
    /// Of one that a job may have written to after all; else it is made anew.
    std::function<bool(const std::string& path)> is_intact = {};
    bool links_into_store = false;  ///< only for read-only files
  };
  /// The form of a function's arguments. Only gpl's runner opens them. It maps them copy-on-write,
  /// and its shared flock keeps the store from changing a file after the tree is gone.
  static Form arguments_form();
  /// Its path, if it is there as it is.
  std::optional<std::string> find(const Digest& tree, const std::string& directory = {});
  /// Whether the plain form links to a file that the store has found damaged. Running jobs may use
  /// the directory, so it stays until it is swept.
  bool is_damaged(const Digest& tree, const Manifest& manifest,
                  const std::string& directory = {}) const;
  /// Its path; it is made unless it is there. Errors as of materialise_tree; Code::busy also while
  /// another thread makes it.
  Result<std::string> unpack(const Digest& tree, const Form& form,
                             const std::function<bool()>& interrupted);
  /// The trees that jobs were using at `since` (posix::awake_clock).
  struct Usage {
    std::set<Digest> trees;
    Instant since;
  };
  /// Like `unpack` with the plain form, for a caller that has the manifest. If `usage` is known, a
  /// similar tree that is not in use may be turned into this one, and is then gone.
  /// Each JobLayout::directory has a plain form of its own, and `manifest` has the placed paths.
  Result<std::string> unpack(const Digest& tree, std::shared_ptr<const Manifest> manifest,
                             const std::optional<Usage>& usage,
                             const std::function<bool()>& interrupted,
                             const std::string& directory = {});
  /// An unpacked tree that differs little from another one.
  struct Similar {
    Digest tree;
    std::string path;
    std::shared_ptr<const Manifest> manifest;  ///< with placed paths
  };
  /// Returns nothing if there is none, or if `unpack` could update one.
  std::optional<Similar> find_similar(const Manifest& manifest, const std::optional<Usage>& usage);
  /// Keeps the tree for a few seconds, in which the caller declares its use. False if it is gone.
  bool reserve(const std::string& path);

  /// Behind the path of one: a folder that may be written to, and goes with it.
  static constexpr const char* beside = ".cache";

  /// Removes those that `goes` says, given how many of that form were used later; but none that was
  /// given out at `since` (posix::awake_clock) or later. And what crashes and earlier boots have
  /// left.
  void sweep(Instant since,
             const std::function<bool(const Digest& tree, std::size_t newer, Duration idle)>& goes);

 private:
  struct Found {
    Digest tree;
    std::string form;
    std::int64_t used_ns = 0;
  };
  std::string path_of(const Digest& tree, const std::string& form) const;
  /// The latest first.
  std::vector<Found> list() const;
  /// Requires the lock.
  bool use(const std::string& path);
  Result<std::string> find_or_make(const std::string& path, const Form& form,
                                   const std::function<Status()>& maker);
  Status make(const Manifest& manifest, const std::string& path, const Form& form,
              const std::function<bool()>& interrupted) const;
  /// Returns false if no tree was suitable or the update failed.
  bool make_by_update(const Manifest& manifest, const std::string& path, const Usage& usage,
                      const std::function<bool()>& interrupted);
  /// Renames the tree to `to`, unless it was handed out at `since` or later.
  bool take(const std::string& path, Instant since, const std::string& to);
  /// Null if it cannot be read.
  std::shared_ptr<const Manifest> manifest_of(const Found& tree);
  Result<Manifest> load(const Found& tree) const;
  /// The most recently used trees of this form.
  std::vector<Found> recent(const std::string& form) const;
  std::vector<std::string> twins_of(const Manifest& manifest, const Form& form) const;

  const ChunkStore& store_;
  const std::string above_;
  const std::string folder_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::set<std::string> busy_;  ///< paths that are being made or removed
  std::map<std::string, Instant> given_out_;
  /// The environment whose links were checked last, and ChunkStore::misses at that time.
  std::pair<std::string, std::uint64_t> checked_;
  std::pair<std::string, std::shared_ptr<const Manifest>>
      latest_;  ///< the likeliest one to be updated
};

}  // namespace gpl::artifact
