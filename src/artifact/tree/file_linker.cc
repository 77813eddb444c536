#include "artifact/tree/file_linker.h"

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <map>
#include <utility>

#include "artifact/tree/chunk_index.h"

namespace gpl::artifact {

bool FileLinker::link(int destination) const {
  const std::optional<std::string> name = best_object();
  if (!name) return false;
  Result<FileObject> opened = FileObject::open(folders_, *name);
  if (!opened.ok() || !opened.value().try_exclusive_lock()) return false;
  FileObject& object = opened.value();
  if (object.is_linked() && !(object.is_only_output(entry_) && object.matches(entry_)))
    return false;
  if (!object.matches(entry_)) {
    const Result<FileObject::Rows> rows = object.rows();
    if (!rows.ok() || !is_worth_converting(rows.value()) ||
        !convert(object, *name, rows.value()).ok() || !object.matches(entry_))
      return false;
  }
  // Reading a fresh object again would only check the page cache.
  const bool is_fresh = object.is_fresh();
  folders_.index->set_fresh(*name, false);
  return (is_fresh || verify(object).ok()) && object.link(entry_, destination);
}

std::optional<std::string> FileLinker::best_object() const {
  std::map<std::string, std::size_t> counts;
  for (std::size_t index = 0; index < entry_.chunks.size(); ++index) {
    const std::optional<ChunkIndex::Place> place = folders_.index->find(entry_.chunks[index]);
    if (place && is_file_object_name(*place->object) && place->offset == index * chunk_size_bytes)
      ++counts[*place->object];
  }
  const auto best =
      std::max_element(counts.begin(), counts.end(),
                       [](const auto& a, const auto& b) { return a.second < b.second; });
  return best == counts.end() ? std::nullopt : std::optional(best->first);
}

bool FileLinker::belongs(std::uint32_t index, const ChunkRow& row) const {
  return index < entry_.chunks.size() && entry_.chunks[index] == row.id;
}

/// Conversion syncs its writes, so it pays only if it writes much less than a copy.
bool FileLinker::is_worth_converting(const FileObject::Rows& rows) const {
  const auto wanted = std::count_if(entry_.chunks.begin(), entry_.chunks.end(),
                                    [](const Digest& id) { return id != zero_chunk_id(); });
  const auto kept = std::count_if(
      rows.begin(), rows.end(), [&](const auto& each) { return belongs(each.first, each.second); });
  const auto displaced = std::ssize(rows) - kept;
  return displaced + (wanted - kept) <= wanted / 2;
}

Status FileLinker::convert(FileObject& object, const std::string& name,
                           FileObject::Rows rows) const {
  Status done = save_displaced(rows);
  if (!done.ok()) return done;
  std::erase_if(rows, [&](const auto& each) { return !belongs(each.first, each.second); });
  done = object.erase_all_but(rows);
  folders_.index->forget();
  if (done.ok()) done = object.free_all_but(rows);
  if (!done.ok()) return done;
  for (std::uint32_t index = 0; index < entry_.chunks.size(); ++index) {
    if (rows.contains(index) || entry_.chunks[index] == zero_chunk_id()) continue;
    if (is_interrupted()) return Error{Code::busy, "interrupted"};
    const Result<StoredChunk> stored = store_.chunk(entry_.chunks[index]);
    done = stored.ok() ? object.write(index, stored.value().chunk) : stored.error();
    if (!done.ok()) return done;
  }
  const Result<FileObject::Rows> added = object.commit();
  if (!added.ok()) return added.error();
  folders_.index->add(name, added.value());
  return success();
}

Status FileLinker::save_displaced(const FileObject::Rows& rows) const {
  Result<Intake> intake = store_.intake();
  if (!intake.ok()) return intake.error();
  for (const auto& [index, row] : rows) {
    if (belongs(index, row)) continue;
    if (is_interrupted()) return Error{Code::busy, "interrupted"};
    const Result<StoredChunk> stored = store_.chunk(row.id);
    Status put = stored.ok() ? intake.value().put(stored.value().chunk) : stored.error();
    if (!put.ok()) return put;
  }
  const Result<Committed> committed = intake.value().commit();
  return committed.ok() ? success() : Status(committed.error());
}

/// Damage is not recorded here. The caller's copy finds it again when it reads the chunk.
Status FileLinker::verify(const FileObject& object) const {
  constexpr std::size_t max_threads = 4;
  const Result<FileObject::Rows> rows = object.rows();
  if (!rows.ok()) return rows.error();
  return run_in_parallel(entry_.chunks.size(), max_threads, interrupted_,
                         [&](std::size_t index, const StopCheck& stop) -> Status {
                           if (stop()) return Error{Code::busy, "interrupted"};
                           const auto row = rows.value().find(static_cast<std::uint32_t>(index));
                           if (row == rows.value().end()
                                   ? entry_.chunks[index] == zero_chunk_id()
                                   : object.is_intact(row->first, row->second))
                             return success();
                           return Error{Code::invalid, "checksum mismatch"};
                         });
}

}  // namespace gpl::artifact
