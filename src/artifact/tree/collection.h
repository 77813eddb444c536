#pragma once

#include <optional>
#include <vector>

#include "gpl/artifact/chunk_store.h"

namespace gpl::artifact {

/// Implements ChunkStore::collect, and without `limits`, ChunkStore::free.
Status collect_objects(const StoreFolders& folders, const std::optional<StoreLimits>& limits,
                       Instant now, const std::vector<Digest>& unwanted);

}  // namespace gpl::artifact
