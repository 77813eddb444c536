#pragma once

#include <string>
#include <vector>

#include "gpl/artifact/chunk_store.h"

namespace gpl::artifact {

// `lock` is the caller's exclusive lock, if it has one. Code::not_found: the object is absent, or
// was damaged and has been moved aside.
Result<std::string> load_root(const StoreFolders& folders, const Digest& id,
                              const StoreLock* lock = nullptr);
Result<Chunk> load_page(const StoreFolders& folders, const Digest& id, OpenObject& pack,
                        const StoreLock* lock = nullptr);

/// Ordered by ID, then owner.
Result<std::vector<Pin>> list_pins(const StoreFolders& folders);

}  // namespace gpl::artifact
