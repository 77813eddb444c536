#pragma once

#include <map>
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

/// Decodes trees and caches the results: each task of an array needs the same tree, and decoding
/// can take longer than the task. Safe for any thread.
class TreeListings {
 public:
  explicit TreeListings(const artifact::ChunkStore& store) : store_(store) {}

  // These return null if the store cannot supply the listing.
  /// Keeps a tree that is requested twice in a row.
  std::shared_ptr<const TreeListing> load(const artifact::Digest& tree);
  /// Decodes no more entries than it needs.
  std::shared_ptr<const bool> is_shareable(const artifact::Digest& tree);
  std::shared_ptr<const TreeListing> page(const artifact::Digest& id);
  /// Empty for a flat tree too.
  std::vector<artifact::PageRef> pages(const artifact::Digest& tree) const;

 private:
  const artifact::ChunkStore& store_;
  std::mutex mutex_;
  std::optional<artifact::Digest> latest_;
  std::shared_ptr<const TreeListing> kept_;  ///< of `latest_`, or null
  std::map<artifact::Digest, std::shared_ptr<const bool>> shareable_;
  std::map<artifact::Digest, std::shared_ptr<const TreeListing>> pages_;
};

}  // namespace gpl::peer
