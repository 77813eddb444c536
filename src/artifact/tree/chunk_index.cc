#include "artifact/tree/chunk_index.h"

#include <fcntl.h>
#include <unistd.h>

#include "gpl/artifact/chunk_store.h"
#include "gpl/core/bytes.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"

namespace gpl::artifact {
namespace {

constexpr std::size_t pack_row_bytes = Digest::size_bytes + 4 + 8;
constexpr std::size_t pack_end_bytes = 4 + 8;

/// Empty when the file is shorter, or cannot be read.
std::string last_bytes(int file, std::size_t count) {
  if (::lseek(file, -static_cast<off_t>(count), SEEK_END) < 0) return {};
  std::string bytes = posix::read_bytes(file, count).value_or("");
  return bytes.size() == count ? bytes : std::string();
}

}  // namespace

std::string encode_pack_list(const std::vector<ChunkRow>& rows) {
  std::string list;
  for (const ChunkRow& row : rows) {
    list += row.id.bytes();
    append_big_endian(list, row.size_bytes);
    append_big_endian(list, row.sum);
  }
  append_big_endian(list, static_cast<std::uint32_t>(rows.size()));
  append_big_endian(list, quick_sum(list));
  return list;
}

Result<std::vector<ChunkRow>> read_pack_list(int folder, const std::string& name) {
  std::vector<ChunkRow> rows;
  const posix::Fd file(::openat(folder, name.c_str(), O_RDONLY | O_NOFOLLOW | O_CLOEXEC));
  if (!file.valid() && errno != ENOENT) return posix::io_error("cannot open " + name);
  const std::string end = last_bytes(file.get(), pack_end_bytes);
  if (end.empty()) return rows;
  const std::size_t count = read_big_endian<std::uint32_t>(end, 0);
  const std::string bytes = last_bytes(file.get(), count * pack_row_bytes + pack_end_bytes);
  const std::string_view list = bytes;
  if (list.empty() ||
      quick_sum(list.substr(0, list.size() - 8)) != read_big_endian<std::uint64_t>(end, 4))
    return rows;
  for (std::size_t at = 0; rows.size() < count; at += pack_row_bytes)
    rows.push_back({*Digest::from_bytes(list.substr(at, Digest::size_bytes)),
                    read_big_endian<std::uint32_t>(list, at + Digest::size_bytes),
                    read_big_endian<std::uint64_t>(list, at + Digest::size_bytes + 4)});
  return rows;
}

std::optional<ChunkIndex::Place> ChunkIndex::find(const Digest& id) {
  const std::lock_guard lock(mutex_);
  if (!loaded_) load();
  const auto found = places_.find(id);
  return found == places_.end() ? std::nullopt : std::optional(found->second);
}

void ChunkIndex::add(const std::string& object, const std::vector<ChunkRow>& rows) {
  const std::lock_guard lock(mutex_);
  insert(object, rows);
}

void ChunkIndex::add(const std::string& object, const FileObject::Rows& rows) {
  const std::lock_guard lock(mutex_);
  insert(object, rows);
}

bool ChunkIndex::is_complete() {
  const std::lock_guard lock(mutex_);
  return !has_skipped_;
}

void ChunkIndex::remove(const std::string& object, const std::vector<Digest>& ids) {
  const std::lock_guard lock(mutex_);
  fresh_stamps_s_.erase(object);
  for (const Digest& id : ids)
    if (const auto at = places_.find(id); at != places_.end() && *at->second.object == object)
      places_.erase(at);
}

void ChunkIndex::forget() {
  const std::lock_guard lock(mutex_);
  places_.clear();
  fresh_stamps_s_.clear();
  loaded_ = false;
}

void ChunkIndex::set_fresh(const std::string& object, bool is_fresh) {
  const std::lock_guard lock(mutex_);
  if (is_fresh)
    fresh_stamps_s_[object] = posix::wall_clock().since_epoch_ms / 1000 - 2;
  else
    fresh_stamps_s_.erase(object);
}

std::optional<std::int64_t> ChunkIndex::fresh_stamp_ns(const std::string& object) {
  constexpr std::int64_t max_age_s = 120;
  const std::lock_guard lock(mutex_);
  const auto found = fresh_stamps_s_.find(object);
  if (found == fresh_stamps_s_.end() ||
      posix::wall_clock().since_epoch_ms / 1000 > found->second + max_age_s)
    return std::nullopt;
  return found->second * 1'000'000'000;
}

void ChunkIndex::insert(const std::string& object, const std::vector<ChunkRow>& rows) {
  const auto name = std::make_shared<const std::string>(object);
  std::uint64_t offset = 0;
  for (const ChunkRow& row : rows) {
    places_.insert_or_assign(row.id, Place{name, offset, row.size_bytes, row.sum});
    offset += row.size_bytes;
  }
}

void ChunkIndex::insert(const std::string& object, const FileObject::Rows& rows) {
  const auto name = std::make_shared<const std::string>(object);
  for (const auto& [index, row] : rows)
    places_.insert_or_assign(row.id,
                             Place{name, index * chunk_size_bytes, row.size_bytes, row.sum});
}

/// What cannot be read counts as missing, and comes again.
void ChunkIndex::load() {
  // A reading place of its own: a collection may be listing the folder.
  const int objects = folders_.objects.get();
  const posix::Fd folder(::openat(objects, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  const Result<std::vector<std::string>> names = posix::names_in(folder.get());
  loaded_ = names.ok();
  has_skipped_ = !loaded_;
  if (!loaded_) return;
  for (const std::string& name : names.value()) {
    if (is_pack_name(name)) {
      const auto rows = read_pack_list(objects, name);
      if (rows.ok()) insert(name, rows.value());
      has_skipped_ = has_skipped_ || !rows.ok();
    } else if (is_file_object_name(name)) {
      const Result<FileObject> object = FileObject::open(folders_, name);
      if (!object.ok()) continue;
      if (const auto rows = object.value().rows(); rows.ok()) insert(name, rows.value());
    }
  }
}

}  // namespace gpl::artifact
