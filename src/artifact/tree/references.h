#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <mutex>
#include <set>
#include <unordered_map>
#include <vector>

#include "gpl/artifact/chunk_store.h"

namespace gpl::artifact {

/// The root of a tree, or one of its pages.
struct Listing {
  Digest id;
  bool is_page = false;
  friend auto operator<=>(const Listing&, const Listing&) = default;
};

/// The objects that one listing names.
struct Listed {
  std::vector<Listing> pages;
  std::vector<Digest> chunks;
};
/// `lock` and the errors are as for load_root.
Result<Listed> read_listing(const StoreFolders& folders, const Listing& listing,
                            const StoreLock* lock);

/// Counts the references from pins to roots, from roots to pages, and from those to chunks. The
/// counts are in memory only. A listing is read when it gets its first reference, and when it loses
/// its last. Hold `mutex` while using it, and take that before the store's lock.
class References {
 public:
  explicit References(const StoreFolders& folders) : folders_(folders) {}

  /// Brings the counts up to date with the pins on disk.
  Status update(const StoreLock* lock);
  /// Whether a pin needs the object.
  bool has(const Digest& id) const;
  bool has_listing(const Listing& listing) const { return listings_.contains(listing); }
  /// Whether a pinned tree lacks a page, so that some of its chunks are not counted.
  bool lacks_page() const { return std::ranges::any_of(unread_, &Listing::is_page); }

  std::mutex mutex;

 private:
  Status count(const std::set<Digest>& pinned, const StoreLock* lock);
  void acquire(const Listing& listing);
  Status release(const Listing& listing, const StoreLock* lock);

  const StoreFolders& folders_;
  std::set<Digest> pinned_;
  std::map<Listing, std::uint32_t> listings_;
  std::set<Listing> unread_;  ///< of `listings_`. A tree is pinned before it is fetched
  /// By the hash of the ID, to save memory. A collision only keeps a chunk for longer.
  std::unordered_map<std::size_t, std::uint32_t> chunks_;
};

}  // namespace gpl::artifact
