#include "gpl/artifact/output_index.h"

#include <fcntl.h>

#include "gpl/artifact/file_hashes.h"

namespace gpl::artifact {

std::optional<Chunk> OutputIndex::Place::read() const {
  std::optional<SharedBytes> bytes =
      read_chunk_at(open_own_file(AT_FDCWD, file->path).get(), file->size_bytes, index);
  if (!bytes) return std::nullopt;
  Result<Chunk> chunk = Chunk::verified(*chunk_id_at(file->hash, index), *std::move(bytes));
  return chunk.ok() ? std::optional(std::move(chunk).value()) : std::nullopt;
}

void OutputIndex::set(const std::string& attempt, const std::vector<OutputFile>& files) {
  const std::lock_guard lock(mutex_);
  if (const auto old = attempts_.extract(attempt))
    for (const auto& file : old.mapped())
      for (std::uint64_t index = 0; const auto id = chunk_id_at(file->hash, index); ++index)
        if (const auto at = places_.find(*id); at != places_.end() && at->second.file == file)
          places_.erase(at);
  for (const OutputFile& each : files) {
    if (each.hash.size() != chunk_count(each.size_bytes) * Digest::size_bytes) continue;
    const auto& file = attempts_[attempt].emplace_back(std::make_shared<const OutputFile>(each));
    for (std::uint64_t index = 0; const auto id = chunk_id_at(file->hash, index); ++index)
      places_.insert_or_assign(*id, Place{file, index});
  }
}

std::optional<OutputIndex::Place> OutputIndex::find(const Digest& chunk) const {
  const std::lock_guard lock(mutex_);
  const auto found = places_.find(chunk);
  return found != places_.end() ? std::optional(found->second) : std::nullopt;
}

}  // namespace gpl::artifact
