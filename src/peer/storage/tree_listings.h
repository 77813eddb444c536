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

/// The summary of a tree, with which a task can mount it without decoding its entries.
struct TreeOutline {
  std::vector<artifact::PageRef> pages;  ///< none if it is flat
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
  std::shared_ptr<const TreeOutline> outline(const artifact::Digest& tree);
  std::shared_ptr<const TreeListing> page(const artifact::Digest& id);

 private:
  const artifact::ChunkStore& store_;
  std::mutex mutex_;
  std::optional<artifact::Digest> latest_;
  std::shared_ptr<const TreeListing> kept_;  ///< of `latest_`, or null
  std::map<artifact::Digest, std::shared_ptr<const TreeOutline>> outlines_;
  std::map<artifact::Digest, std::shared_ptr<const TreeListing>> pages_;
};

}  // namespace gpl::peer
