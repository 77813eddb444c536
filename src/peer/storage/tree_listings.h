#pragma once

#include <memory>
#include <mutex>
#include <optional>
#include <vector>

#include "gpl/artifact/chunk_store.h"
#include "gpl/artifact/entry.h"

namespace gpl::peer {

std::vector<artifact::Entry> entries_of(const artifact::Manifest& manifest);

/// Whether copies of this tree are kept for later attempts.
bool can_be_shared(const artifact::Manifest& manifest);
bool is_worth_unpacking(const artifact::Manifest& manifest);

/// A decoded tree, with stored paths.
struct TreeListing {
  artifact::Manifest manifest;
  std::vector<artifact::Entry> entries;
  bool can_be_shared = true;
};

/// Decodes trees, and keeps one that is requested twice in a row: each task of an array needs the
/// same one, and decoding can take longer than the task. Safe for any thread.
class TreeListings {
 public:
  explicit TreeListings(const artifact::ChunkStore& store) : store_(store) {}

  /// Returns null if the tree cannot be read.
  std::shared_ptr<const TreeListing> load(const artifact::Digest& tree);

 private:
  const artifact::ChunkStore& store_;
  std::mutex mutex_;
  std::optional<artifact::Digest> latest_;
  std::shared_ptr<const TreeListing> kept_;  ///< of `latest_`, or null
};

}  // namespace gpl::peer
