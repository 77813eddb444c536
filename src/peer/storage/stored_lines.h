#pragma once

#include <cstdint>
#include <string>

#include "gpl/artifact/chunk_store.h"
#include "gpl/attempt/task_lines.h"
#include "gpl/core/job.h"

namespace gpl::peer {

/// Returns the encoded lines in a job's tree (blocking).
inline Result<std::string> read_stored_lines(const artifact::ChunkStore& store,
                                             const ContentId& tree) {
  constexpr std::uint64_t max_bytes = std::uint64_t{512} << 20U;
  const Result<artifact::Manifest> own =
      store.tree(artifact::Digest::from_bytes(tree).value_or(artifact::Digest()));
  if (!own.ok()) return own.error();
  const artifact::TreeEntry* file = own.value().find(attempt::lines_path);
  if (file == nullptr || file->size_bytes > max_bytes)
    return Error{Code::invalid, "the job's list of files is missing or too large"};
  std::string lines;
  for (const artifact::Digest& id : file->chunks) {
    const Result<artifact::StoredChunk> stored = store.chunk(id);
    if (!stored.ok()) return stored.error();
    lines += stored.value().chunk.bytes();
  }
  return lines;
}

}  // namespace gpl::peer
