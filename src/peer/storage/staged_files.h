#pragma once

#include <memory>
#include <optional>
#include <string>

#include "gpl/artifact/made_files.h"
#include "gpl/attempt/attempt_folder.h"
#include "peer/storage/paged_tree.h"
#include "peer/storage/tree_listings.h"

namespace gpl::peer {

/// The files with which an attempt started, to compare its directory with. All methods block. The
/// listings and the directory must outlive it.
class StagedFiles {
 public:
  StagedFiles(TreeListings& listings, const attempt::AttemptFolder& folder,
              attempt::StagedMark mark, std::string directory);

  /// Null if the manifest is no longer stored. Times alone then decide what has changed.
  const TreeListing* tree() const;
  const attempt::StagedMark& mark() const { return mark_; }
  /// The result refers to this object. For an overlay, it reads only the pages that it needs.
  artifact::StartMark start_mark(const std::string& work) const;
  /// Copies the manifest into the attempt's directory. A checkpoint leaves the store once it is
  /// replaced.
  Status keep_manifest(const attempt::AttemptFolder& folder) const;

 private:
  std::shared_ptr<const TreeListing> load_tree() const;

  TreeListings& listings_;
  int folder_;
  attempt::StagedMark mark_;
  std::string directory_;  ///< of the job's layout
  bool is_overlay_;
  mutable std::optional<std::shared_ptr<const TreeListing>> tree_;
};

}  // namespace gpl::peer
