#pragma once

#include <string>
#include <vector>

#include "gpl/artifact/chunk_store.h"
#include "gpl/core/requirement.h"

namespace gpl::peer {

/// The files of a rerun that changes some inputs of the original job. Either tree may be "".
struct TreeOverlay {
  ContentId base;
  std::vector<std::string> removed;  ///< paths of `base`, each with everything below it
  ContentId added;
};

/// Stores the merged tree through `intake`. Both trees must be in the store. Blocks on the disk.
Result<ContentId> store_overlay(const artifact::ChunkStore& store, artifact::Intake& intake,
                                const TreeOverlay& overlay);

}  // namespace gpl::peer
