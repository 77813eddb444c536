#pragma once

#include <string>

#include "gpl/artifact/chunk_store.h"
#include "gpl/artifact/manifest.h"
#include "gpl/artifact/sync_batch.h"
#include "gpl/core/result.h"

/// Gives data a second name without using disk space. A file system without hard links gets a copy.
/// Nothing is synced, and a missing source is skipped.
namespace gpl::artifact {

/// Links the file or symbolic link `from` to the new path `to`, and creates its parents.
Status link_or_copy(int from_directory, const std::string& from, int to_directory,
                    const std::string& to);

/// Links the objects with the chunks of `tree` into `store`, and adds them to `linked_files`.
Status link_objects(const StoreFolders& source, const Manifest& tree, const StoreFolders& store,
                    SyncBatch& linked_files);

/// Creates a store at `path` that shares the objects with the chunks of `tree`.
Status link_chunks(const StoreFolders& source, const Manifest& tree, const std::string& path);

}  // namespace gpl::artifact
