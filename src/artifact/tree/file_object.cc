#include "artifact/tree/file_object.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <optional>
#include <string_view>

#include "artifact/tree/chunk_index.h"
#include "artifact/tree/parallel.h"
#include "artifact/tree/positional_io.h"
#include "gpl/artifact/chunk_store.h"
#include "gpl/artifact/file_hashes.h"
#include "gpl/core/bytes.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/file.h"
#include "gpl/posix/file_system.h"

namespace gpl::artifact {
namespace {

constexpr std::size_t list_row_bytes = 64;
/// The kernel writes dirty pages back well within this time.
constexpr std::int64_t writeback_ms = 300'000;

std::uint64_t data_offset(std::uint64_t index) { return index * chunk_size_bytes; }

std::string encode_row(std::uint32_t index, const ChunkRow& row) {
  std::string bytes(row.id.bytes());
  append_big_endian(bytes, row.size_bytes);
  append_big_endian(bytes, row.sum);
  append_big_endian(bytes, index);
  bytes.resize(list_row_bytes - sizeof(std::uint64_t));
  append_big_endian(bytes, quick_sum(bytes));
  return bytes;
}

std::optional<ChunkRow> decode_row(std::uint32_t index, std::string_view bytes) {
  if (bytes.size() != list_row_bytes) return std::nullopt;
  const ChunkRow row{*Digest::from_bytes(bytes.substr(0, Digest::size_bytes)),
                     read_big_endian<std::uint32_t>(bytes, Digest::size_bytes),
                     read_big_endian<std::uint64_t>(bytes, Digest::size_bytes + 4)};
  if (row.size_bytes == 0 || row.size_bytes > chunk_size_bytes || encode_row(index, row) != bytes)
    return std::nullopt;
  return row;
}

/// All zero if fstat fails.
struct stat status_of_file(const posix::Fd& file) {
  struct stat status {};
  (void)::fstat(file.get(), &status);
  return status;
}

posix::Fd open_in(const posix::Fd& directory, const char* name, int flags) {
  return posix::Fd(::openat(directory.get(), name, flags | O_NOFOLLOW | O_CLOEXEC, 0600));
}

bool create_empty_object(int parent, const std::string& name) {
  const auto create = [&](const char* file) {
    return ::mknodat(parent, (name + "/" + file).c_str(), S_IFREG | 0600, 0) == 0;
  };
  return ::mkdirat(parent, name.c_str(), 0700) == 0 && create("data") && create("list");
}

}  // namespace

Error FileObject::failure(const std::string& action) const {
  const int number = errno;
  return store_error(*folders_, "cannot " + action + " " + name_, number);
}

Status FileObject::open_files(int parent) {
  directory_.reset(
      ::openat(parent, name_.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
  if (directory_.valid()) list_ = open_in(directory_, "list", O_RDWR);
  if (list_.valid()) data_ = open_in(directory_, "data", O_RDONLY);
  if (data_.valid()) return success();
  if (errno != ENOENT) return failure("open");
  return Error{Code::not_found, name_ + " is not in the store " + folders_->path};
}

Result<FileObject> FileObject::open(const StoreFolders& folders, const std::string& name) {
  FileObject object(folders, name);
  if (Status opened = object.open_files(folders.objects.get()); !opened.ok())
    return std::move(opened).error();
  return object;
}

Result<FileObject> FileObject::open_for_writing(const StoreFolders& folders,
                                                const std::string& name, int scratch) {
  // Held until the object is locked, because a collection removes unlocked empty objects.
  const Result<StoreLock> lock = StoreLock::shared(folders);
  if (!lock.ok()) return lock.error();
  const int objects = folders.objects.get();
  if (::faccessat(objects, name.c_str(), F_OK, 0) != 0) {
    const bool created = create_empty_object(scratch, name) &&
                         ::renameat(scratch, name.c_str(), objects, name.c_str()) == 0;
    const int number = errno;
    if (created) folders.index->set_fresh(name, true);
    if (!created) (void)posix::remove_tree_at(scratch, name);
    if (!created && number != ENOTEMPTY && number != EEXIST)
      return store_error(folders, "cannot write file content", number);
  }
  const Error in_use{Code::busy, name + " cannot be written now"};
  Result<FileObject> opened = open(folders, name);
  if (!opened.ok()) return opened.error().code == Code::not_found ? in_use : opened.error();
  FileObject& object = opened.value();
  if (::flock(object.list_.get(), LOCK_SH | LOCK_NB) != 0 ||
      status_of_file(object.data_).st_nlink != 1 || object.is_linked())
    return in_use;
  (void)::fchmod(object.data_.get(), 0600);  // an earlier link may have made it read-only
  object.data_ = open_in(object.directory_, "data", O_RDWR);
  if (!object.data_.valid()) return object.failure("open");
  return opened;
}

std::optional<FileObject::Rows> FileObject::create_from(const StoreFolders& folders,
                                                        const std::string& name, int scratch,
                                                        const OutputFile& file) {
  struct stat status {};
  // A job may have linked the file from a place where it can change.
  if (::lstat(file.path.c_str(), &status) != 0 || !S_ISREG(status.st_mode) ||
      status.st_nlink != 1 || status.st_uid != ::geteuid() || (status.st_mode & S_IRUSR) == 0)
    return std::nullopt;
  FileObject object(folders, name);
  if (!create_empty_object(scratch, name) || ::unlinkat(scratch, data_path(name).c_str(), 0) != 0 ||
      ::linkat(AT_FDCWD, file.path.c_str(), scratch, data_path(name).c_str(), 0) != 0 ||
      ::symlinkat(file.path.c_str(), scratch, (name + "/origin").c_str()) != 0 ||
      !object.open_files(scratch).ok())
    return std::nullopt;
  constexpr std::size_t max_threads = 4;
  std::vector<ChunkRow> rows(chunk_count(file.size_bytes));
  const auto verify = [&](std::size_t index, const StopCheck&) -> Status {
    const Digest id = *chunk_id_at(file.hash, index);
    if (id == zero_chunk_id() && object.is_hole(static_cast<std::uint32_t>(index)))
      return success();
    const auto bytes =
        read_at(object.data_.get(), data_offset(index), chunk_size_at(file.size_bytes, index));
    if (!bytes || digest_of(*bytes) != id) return Error{Code::invalid, "hash mismatch"};
    rows[index] = {id, static_cast<std::uint32_t>(bytes->size()), quick_sum(*bytes)};
    return success();
  };
  if (!run_in_parallel(rows.size(), max_threads, {}, verify).ok()) return std::nullopt;
  for (std::uint32_t index = 0; index < rows.size(); ++index)
    if (rows[index].size_bytes > 0) object.uncommitted_[index] = rows[index];
  Result<Rows> committed = object.commit();
  const Result<StoreLock> lock = StoreLock::shared(folders);
  if (!committed.ok() || !lock.ok() ||
      ::renameat(scratch, name.c_str(), folders.objects.get(), name.c_str()) != 0)
    return std::nullopt;
  return std::move(committed).value();
}

bool FileObject::is_only_output(const TreeEntry& entry) const {
  const struct stat data = status_of_file(data_);
  struct stat origin {};
  return data.st_nlink == 2 && ::fstatat(directory_.get(), "origin", &origin, 0) == 0 &&
         origin.st_ino == data.st_ino && (data.st_mode & 0777U) == entry.mode &&
         posix::mtime_ns(data) == entry.mtime_ns &&
         static_cast<std::uint64_t>(data.st_size) == entry.size_bytes;
}

Status FileObject::remove(const StoreFolders& folders, const std::string& name) {
  // After a crash, the next collection removes the remains as an abandoned intake.
  const int intakes = folders.intakes.get();
  (void)posix::remove_tree_at(intakes, name);
  if (::renameat(folders.objects.get(), name.c_str(), intakes, name.c_str()) != 0 &&
      errno != ENOENT)
    return store_error(folders, "cannot remove unused data", errno);
  return posix::remove_tree_at(intakes, name);
}

Result<FileObject::Rows> FileObject::rows() const {
  struct stat list {};
  struct stat data {};
  if (::fstat(list_.get(), &list) != 0 || ::fstat(data_.get(), &data) != 0) return failure("read");
  const std::size_t size = std::min(static_cast<std::size_t>(list.st_size),
                                    std::size_t{FilePosition::max_chunks} * list_row_bytes);
  const std::optional<SharedBytes> bytes = read_at(list_.get(), 0, size);
  if (!bytes) return failure("read");
  Rows rows;
  const auto data_bytes = static_cast<std::uint64_t>(data.st_size);
  for (std::uint32_t index = 0; index < bytes->size() / list_row_bytes; ++index) {
    const std::optional<ChunkRow> row =
        decode_row(index, std::string_view(*bytes).substr(index * list_row_bytes, list_row_bytes));
    if (row && data_offset(index) + row->size_bytes <= data_bytes)
      rows.emplace_hint(rows.end(), index, *row);
  }
  // The writer may still be syncing these rows, or may have been killed before it did.
  const std::int64_t age_ms =
      posix::wall_clock().since_epoch_ms - posix::mtime_ns(status_of_file(list_)) / 1'000'000;
  if (age_ms < writeback_ms && !posix::sync_data(list_.get())) return failure("sync");
  return rows;
}

std::optional<ChunkRow> FileObject::row(std::uint32_t index) const {
  return decode_row(index,
                    read_at(list_.get(), index * list_row_bytes, list_row_bytes).value_or(""));
}

bool FileObject::is_intact(std::uint32_t index, const ChunkRow& row) const {
  const std::optional<SharedBytes> bytes = read_at(data_.get(), data_offset(index), row.size_bytes);
  return bytes && quick_sum(*bytes) == row.sum;
}

bool FileObject::is_fresh() const {
  return folders_->index->fresh_stamp_ns(name_) == posix::mtime_ns(status_of_file(data_));
}

Status FileObject::write(std::uint32_t index, const Chunk& chunk) {
  if (row(index) || uncommitted_.contains(index))
    return Error{Code::busy, "the position is taken in " + name_};
  const std::string_view bytes = chunk.bytes();
  if (!write_at(data_.get(), data_offset(index), bytes))
    return store_error(*folders_, "cannot write file content", errno);
  posix::start_writeback(data_.get(), data_offset(index), bytes.size());
  early_sync_.wrote(data_.get(), bytes.size());
  uncommitted_[index] = {chunk.id(), static_cast<std::uint32_t>(bytes.size()), chunk.sum()};
  return success();
}

Result<FileObject::Rows> FileObject::commit() {
  if (const std::optional<std::int64_t> stamp = folders_->index->fresh_stamp_ns(name_)) {
    const timespec times[] = {{0, UTIME_OMIT}, posix::to_timespec(*stamp)};
    (void)::futimens(data_.get(), times);
  }
  const bool is_new = status_of_file(list_).st_size == 0;
  if (!early_sync_.wait() || !posix::sync_data(data_.get()) ||
      (is_new && !posix::sync_file(directory_.get())))
    return failure("sync");
  for (const auto& [index, row] : uncommitted_)
    if (!write_at(list_.get(), index * list_row_bytes, encode_row(index, row)))
      return failure("write");
  if (!posix::sync_data(list_.get())) return failure("sync");
  return std::exchange(uncommitted_, {});
}

Status FileObject::erase(std::uint32_t index) {
  if (write_at(list_.get(), index * list_row_bytes, std::string(list_row_bytes, '\0')))
    return success();
  return failure("write");
}

bool FileObject::try_exclusive_lock() const {
  return ::flock(list_.get(), LOCK_EX | LOCK_NB) == 0 && status_of_file(list_).st_nlink > 0;
}

bool FileObject::is_linked() const {
  const struct stat data = status_of_file(data_);
  if (data.st_nlink > 1) return true;
  if ((data.st_mode & S_IWUSR) != 0) return false;
  // A runner may still map a read-only argument whose link is gone.
  const posix::Fd probe = open_in(directory_, "data", O_RDONLY);
  return ::flock(probe.get(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK;
}

Status FileObject::trim(const std::function<bool(const Digest&)>& keep) {
  uncommitted_.clear();
  if (!try_exclusive_lock()) return success();
  const Result<Rows> all = rows();
  if (!all.ok()) return success();  // a later collection tries again
  Rows kept = all.value();
  std::erase_if(kept, [&](const auto& each) { return !keep(each.second.id); });
  if (kept.empty()) return remove(*folders_, name_);
  if (is_linked()) return success();
  const Status erased = erase_all_but(kept);
  const Status freed = erased.ok() ? free_all_but(kept) : erased;
  return !freed.ok() && freed.error().code == Code::busy ? success() : freed;
}

Status FileObject::erase_all_but(const Rows& kept) {
  const auto count = static_cast<std::size_t>(status_of_file(list_).st_size) / list_row_bytes;
  bool has_erased = false;
  for (std::uint32_t index = 0; index < count && index < FilePosition::max_chunks; ++index) {
    if (kept.contains(index) || !row(index)) continue;
    if (Status erased = erase(index); !erased.ok()) return erased;
    has_erased = true;
  }
  return has_erased && !posix::sync_data(list_.get()) ? Status(failure("sync")) : success();
}

Status FileObject::free_all_but(const Rows& kept) {
  (void)::fchmod(data_.get(), 0600);
  data_ = open_in(directory_, "data", O_RDWR);
  const posix::Fd lock = open_in(directory_, "data", O_RDWR);
  if (!data_.valid() || !lock.valid()) return failure("open");
  if (::flock(lock.get(), LOCK_EX | LOCK_NB) != 0)
    return Error{Code::busy, name_ + " is being read"};
  std::uint64_t end = 0;  // end offset of the previous chunk
  for (const auto& [index, row] : kept) {
    // On a file system without holes, the space is freed with the whole object.
    if (end < data_offset(index))
      (void)posix::punch_hole(data_.get(), end, data_offset(index) - end);
    end = data_offset(index) + row.size_bytes;
  }
  const auto size = static_cast<off_t>(end);
  if (status_of_file(data_).st_size > size && ::ftruncate(data_.get(), size) != 0)
    return failure("truncate");
  return success();
}

bool FileObject::is_hole(std::uint32_t index) const {
  const off_t next = posix::seek_data(data_.get(), static_cast<off_t>(data_offset(index)));
  return next < 0 ? errno == ENXIO : static_cast<std::uint64_t>(next) >= data_offset(index + 1);
}

bool FileObject::matches(const TreeEntry& entry) const {
  if (entry.chunks.size() > FilePosition::max_chunks ||
      static_cast<std::uint64_t>(status_of_file(data_).st_size) > entry.size_bytes)
    return false;
  const Result<Rows> present = rows();
  if (!present.ok()) return false;
  for (std::uint32_t index = 0; index < entry.chunks.size(); ++index) {
    const std::uint64_t size = std::min(chunk_size_bytes, entry.size_bytes - data_offset(index));
    const Digest& id = entry.chunks[index];
    const auto row = present.value().find(index);
    const bool is_same = row != present.value().end()
                             ? row->second.id == id && row->second.size_bytes == size
                             : size == chunk_size_bytes && id == zero_chunk_id() && is_hole(index);
    if (!is_same) return false;
  }
  return true;
}

bool FileObject::link(const TreeEntry& entry, int destination) {
  if ((entry.mode & S_IRUSR) == 0) return false;  // the store could no longer read it
  const auto size = static_cast<off_t>(entry.size_bytes);
  if (status_of_file(data_).st_size < size) {  // it ends with a hole
    (void)::fchmod(data_.get(), 0600);
    if (::ftruncate(open_in(directory_, "data", O_WRONLY).get(), size) != 0) return false;
  }
  const timespec times[] = {{0, UTIME_OMIT}, posix::to_timespec(entry.mtime_ns)};
  return ::fchmod(data_.get(), entry.mode & 0777U) == 0 && ::futimens(data_.get(), times) == 0 &&
         ::linkat(directory_.get(), "data", destination, entry.path.c_str(), 0) == 0;
}

}  // namespace gpl::artifact
