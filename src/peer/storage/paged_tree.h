#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "gpl/artifact/manifest.h"
#include "peer/storage/tree_listings.h"

namespace gpl::peer {

/// Reads and edits a large stored tree at the cost of the pages involved. All methods block. The
/// listings must outlive it.
class PagedTree {
 public:
  /// Returns nothing if the tree is flat or not stored.
  static std::optional<PagedTree> open(TreeListings& listings, const ContentId& tree);

  /// Returns the first page with an entry at or after `path`, or null.
  const TreeListing* page_at(const std::string& path) const { return page(index_of(path)); }
  /// Returns a tree of the entries at these paths and their parents. It can include all below them.
  Result<artifact::Manifest> slice(const std::set<std::string>& paths, bool is_recursive) const;
  /// Returns the tree in which `after` has taken the place of the recursive slice `before`.
  Result<artifact::EncodedTree> replace(const artifact::Manifest& before,
                                        const artifact::Manifest& after) const;
  /// Returns the paths whose entries differ between the two trees.
  Result<std::set<std::string>> differences(const PagedTree& other) const;

 private:
  PagedTree(TreeListings& listings, std::vector<artifact::PageRef> refs)
      : listings_(listings), refs_(std::move(refs)) {}
  std::size_t index_of(const std::string& path) const;
  const TreeListing* page(std::size_t index) const;

  TreeListings& listings_;
  std::vector<artifact::PageRef> refs_;
  mutable std::map<std::size_t, std::shared_ptr<const TreeListing>> pages_;
  mutable Status status_ = success();  ///< fails once a page could not be read
};

}  // namespace gpl::peer
