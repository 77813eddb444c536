#include "gpl/artifact/chunk_store.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <limits>
#include <utility>

#include "artifact/tree/chunk_index.h"
#include "artifact/tree/file_linker.h"
#include "artifact/tree/file_object.h"
#include "artifact/tree/positional_io.h"
#include "gpl/artifact/chunk.h"
#include "gpl/artifact/hard_links.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/file_system.h"

namespace gpl::artifact {
namespace {

constexpr std::string_view format = "gpl-store 1\n";

// Longer than a tick of a file system's clock: a change that comes later has a later time.
constexpr std::int64_t tick_ns = 100'000'000;

std::int64_t now_ns() { return posix::wall_clock().since_epoch_ms * 1'000'000; }

Result<posix::Fd> open_inner(int root, const std::string& store, const char* name) {
  constexpr int flags = O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC;
  if (::mkdirat(root, name, 0700) != 0 && errno != EEXIST)
    return posix::io_error("cannot create directory " + store + "/" + name);
  posix::Fd fd(::openat(root, name, flags));
  if (!fd.valid()) return posix::io_error("cannot open directory " + store + "/" + name);
  return fd;
}

Status open_all(StoreFolders& folders) {
  const std::pair<const char*, posix::Fd*> inner[] = {{"objects", &folders.objects},
                                                      {"pins", &folders.pins},
                                                      {"intakes", &folders.intakes},
                                                      {"damaged", &folders.damaged}};
  for (const auto& [name, fd] : inner) {
    Result<posix::Fd> opened = open_inner(folders.root.get(), folders.path, name);
    if (!opened.ok()) return std::move(opened).error();
    *fd = std::move(opened).value();
  }
  return success();
}

// The format file comes last: where it is, the folders are, also after a power loss.
Status make_store_folders(StoreFolders& folders) {
  constexpr auto synced = posix::Durability::synced;
  // Two may find out at once that there is no store yet.
  const Result<StoreLock> lock = StoreLock::exclusive(folders);
  if (!lock.ok()) return lock.error();
  if (Status opened = open_all(folders); !opened.ok()) return opened;
  if (Status put = posix::replace_file_at(folders.root.get(), "format", format, synced); !put.ok())
    return put;
  const posix::Fd above(::openat(folders.root.get(), "..", O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!above.valid() || !posix::sync_file(above.get()))
    return posix::io_error("cannot sync the parent directory of " + folders.path);
  return success();
}

// Who asks for an object can do nothing else about a damaged one than about one that is not there.
Error as_missing(Error error) {
  if (error.code == Code::invalid) error.code = Code::not_found;
  return error;
}

// An object's modification time is that of its last use, give or take this: a write an hour.
constexpr std::int64_t touch_after_ns = std::int64_t{3'600} * 1'000'000'000;

bool is_worth_a_touch(const struct stat& status) {
  const std::int64_t now_ns = posix::wall_clock().since_epoch_ms * 1'000'000;
  return posix::mtime_ns(status) + touch_after_ns < now_ns;
}

bool has_object(const StoreFolders& folders, const std::string& name, bool is_use = true) {
  struct stat status;
  if (::fstatat(folders.objects.get(), name.c_str(), &status, AT_SYMLINK_NOFOLLOW) != 0)
    return false;
  if (is_use && is_worth_a_touch(status))
    (void)::utimensat(folders.objects.get(), name.c_str(), nullptr, AT_SYMLINK_NOFOLLOW);
  return true;
}

Result<OpenObject> open_object(const StoreFolders& folders, std::string name) {
  OpenObject object{std::move(name), {}, {}};
  object.file.reset(
      ::openat(folders.objects.get(), object.name.c_str(), O_RDONLY | O_NOFOLLOW | O_CLOEXEC));
  if (!object.file.valid() && errno == ENOENT)
    return Error{Code::not_found, object.name + " is not in the store " + folders.path};
  if (!object.file.valid() || ::fstat(object.file.get(), &object.status) != 0)
    return store_error(folders, "cannot open " + object.name, errno);
  if (is_worth_a_touch(object.status)) (void)::futimens(object.file.get(), nullptr);
  return object;
}

/// All bytes of the file; fewer when it has become shorter. Code::invalid for what is damage.
Result<SharedBytes> read_file(const OpenObject& object, std::size_t max_content_bytes) {
  // A frame of what does not compress is a little larger than its content.
  const std::uint64_t limit = max_content_bytes + max_content_bytes / 128 + 1024;
  const auto size = static_cast<std::uint64_t>(object.status.st_size);
  if (!S_ISREG(object.status.st_mode) || size > limit)
    return Error{Code::invalid,
                 "not a regular file of at most " + std::to_string(limit) + " bytes"};
  std::optional<SharedBytes> bytes = read_at(object.file.get(), 0, size);
  if (bytes) return std::move(*bytes);
  // A bad sector is damage like any other; a lack of memory, say, is not.
  if (errno == EIO) return Error{Code::invalid, "disk read error"};
  return posix::io_error("cannot read " + object.name);
}

/// The Error of an object that was read to no avail. A damaged one is moved aside.
Error object_failure(const StoreFolders& folders, const OpenObject& object, Error error,
                     const StoreLock* lock) {
  if (error.code != Code::invalid) return error;
  std::optional<StoreLock> own;
  if (lock == nullptr) {
    Result<StoreLock> taken = StoreLock::exclusive(folders);
    if (!taken.ok()) return std::move(taken).error();
    own = std::move(taken).value();
  }
  struct stat now;
  // A good one may have been put in its place meanwhile.
  if (::fstatat(folders.objects.get(), object.name.c_str(), &now, AT_SYMLINK_NOFOLLOW) == 0 &&
      now.st_dev == object.status.st_dev && now.st_ino == object.status.st_ino &&
      ::renameat(folders.objects.get(), object.name.c_str(), folders.damaged.get(),
                 object.name.c_str()) != 0) {
    return store_error(folders, "cannot quarantine the damaged object " + object.name, errno);
  }
  return {Code::invalid, object.name + " in the store " + folders.path + " is damaged (" +
                             error.message + "). It was moved to " + folders.path +
                             "/damaged and is treated as missing. Check the disk"};
}

/// Code::invalid if the chunk is damaged.
Result<Chunk> read_placed_chunk(int file, const Digest& id, const ChunkIndex::Place& place) {
  std::optional<SharedBytes> bytes = read_at(file, place.offset, place.size_bytes);
  if (!bytes && errno != EIO) return posix::io_error("cannot read " + *place.object);
  if (bytes && quick_sum(*bytes) == place.sum) return Chunk::verified_before(id, std::move(*bytes));
  return Error{Code::invalid, bytes ? "checksum mismatch" : "disk read error"};
}

/// Code::invalid for what is damage.
Result<Chunk> read_raw_chunk(const OpenObject& object, const Digest& id,
                             const std::optional<ChunkIndex::Place>& place) {
  Result<SharedBytes> bytes = read_file(object, chunk_size_bytes);
  if (!bytes.ok()) return std::move(bytes).error();
  if (place && quick_sum(bytes.value()) == place->sum)
    return Chunk::verified_before(id, std::move(bytes).value());
  return Chunk::verified(id, std::move(bytes).value());
}

/// Whether a load failed because the object is not there, or no longer.
bool is_absence(const Error& error) {
  return error.code == Code::not_found || error.code == Code::invalid;
}

/// What a file takes on disk.
std::uint64_t bytes_on_disk(const struct stat& status) {
  return static_cast<std::uint64_t>(status.st_blocks) * 512;
}

/// A damaged chunk is dropped by itself, because the rest of the file may be very large.
/// Code::busy if the chunk has been moved since `place` was looked up.
Result<StoredChunk> load_from_file_object(const StoreFolders& folders, const Digest& id,
                                          const ChunkIndex::Place& place) {
  const std::string& name = *place.object;
  posix::Fd data(::openat(folders.objects.get(), FileObject::data_path(name).c_str(),
                          O_RDONLY | O_NOFOLLOW | O_CLOEXEC));
  if (!data.valid() && errno != ENOENT) return store_error(folders, "cannot open " + name, errno);
  if (!data.valid() || !has_object(folders, name)) {
    folders.index->forget();
    return Error{Code::not_found, name + " is not in the store " + folders.path};
  }
  // Keeps the verified bytes in place for a caller that clones them.
  while (::flock(data.get(), LOCK_SH) != 0)
    if (errno != EINTR) return store_error(folders, "cannot lock " + name, errno);
  Result<Chunk> chunk = read_placed_chunk(data.get(), id, place);
  if (chunk.ok()) return StoredChunk{std::move(chunk).value(), std::move(data), place.offset};
  if (chunk.error().code != Code::invalid) return std::move(chunk).error();
  if (Result<FileObject> object = FileObject::open(folders, name); object.ok()) {
    const auto index = static_cast<std::uint32_t>(place.offset / chunk_size_bytes);
    const std::optional<ChunkRow> row = object.value().row(index);
    if (!row || row->id != id) {
      folders.index->forget();
      return Error{Code::busy,
                   "chunk " + id.hex() + " is being moved in the store " + folders.path};
    }
    (void)object.value().erase(index);
    // With a new mtime, unpacked trees that link to the damaged file are no longer reused.
    (void)::futimens(data.get(), nullptr);
  }
  folders.index->forget();  // another object may have the chunk too
  return Error{Code::invalid, "chunk " + id.hex() + " in the store " + folders.path +
                                  " is damaged (" + chunk.error().message +
                                  ") and is treated as missing. Check the disk"};
}

// Read and check an object, and note its use for collection. Code::not_found: it is not there.
// Code::invalid: it is damaged, and has been moved aside. Code::io.
Result<StoredChunk> load_chunk(const StoreFolders& folders, const Digest& id, OpenObject& object) {
  const std::optional<ChunkIndex::Place> place = folders.index->find(id);
  if (place && is_file_object_name(*place->object))
    return load_from_file_object(folders, id, *place);
  const bool is_packed = place && is_pack_name(*place->object);
  if (!is_packed || object.name != *place->object) {
    Result<OpenObject> next = open_object(folders, is_packed ? *place->object : raw_chunk_name(id));
    if (!next.ok()) return std::move(next).error();
    object = std::move(next).value();
  }
  Result<Chunk> chunk = is_packed ? read_placed_chunk(object.file.get(), id, *place)
                                  : read_raw_chunk(object, id, place);
  if (!chunk.ok())
    return object_failure(folders, std::exchange(object, {}), std::move(chunk).error(), nullptr);
  return StoredChunk{std::move(chunk).value(), is_packed ? posix::Fd() : std::move(object.file)};
}

/// A tree's encoding. `lock`: the caller's exclusive one, or null.
Result<std::string> load_tree(const StoreFolders& folders, const Digest& id,
                              const StoreLock* lock) {
  Result<OpenObject> object = open_object(folders, tree_name(id));
  if (!object.ok()) return std::move(object).error();
  const Result<SharedBytes> frame = read_file(object.value(), max_manifest_bytes);
  Result<std::string> bytes =
      frame.ok() ? decompress(frame.value(), max_manifest_bytes) : frame.error();
  if (bytes.ok() && digest_of(bytes.value()) != id)
    bytes = Error{Code::invalid, "its content does not match its hash"};
  if (!bytes.ok()) return object_failure(folders, object.value(), std::move(bytes).error(), lock);
  return bytes;
}

constexpr std::size_t id_digits = 2 * Digest::size_bytes;
constexpr std::size_t max_owner_bytes = 100;

bool is_owner(std::string_view owner) {
  return !owner.empty() && owner.size() <= max_owner_bytes &&
         std::all_of(owner.begin(), owner.end(),
                     [](char c) { return is_alphanumeric(c) || c == '.' || c == '_' || c == '-'; });
}

Error bad_owner(const Pin& pin) {
  return {Code::invalid, in_quotes(pin.owner) +
                             " is not a valid pin owner. Use 1 to 100 characters from A-Z, "
                             "a-z, 0-9, '.', '_' and '-'"};
}

std::string pin_file(const Pin& pin) { return pin.id.hex() + "." + pin.owner; }

std::optional<Pin> pin_of(const std::string& name) {
  if (name.size() <= id_digits + 1 || name[id_digits] != '.') return std::nullopt;
  const std::optional<Digest> id = Digest::from_hex(std::string_view(name).substr(0, id_digits));
  if (!id) return std::nullopt;
  return Pin{*id, name.substr(id_digits + 1)};
}

/// Ordered by id, then owner.
Result<std::vector<Pin>> list_pins(int folder) {
  Result<std::vector<std::string>> names = posix::names_in(folder);
  if (!names.ok()) return std::move(names).error();
  std::vector<Pin> pins;
  for (const std::string& name : names.value()) {
    if (std::optional<Pin> pin = pin_of(name)) pins.push_back(std::move(*pin));
  }
  return pins;
}

constexpr Duration damaged_kept = seconds(std::int64_t{7} * 86'400);

/// One file of the store.
struct Found {
  std::string name;
  std::int64_t used_ns = 0;
  std::uint64_t bytes = 0;
};

std::uint64_t file_object_bytes(int folder, const std::string& name) {
  struct stat status;
  const bool exists = ::fstatat(folder, FileObject::data_path(name).c_str(), &status, 0) == 0;
  return exists ? bytes_on_disk(status) : 0;
}

Result<std::vector<Found>> files_in(int folder) {
  Result<std::vector<std::string>> names = posix::names_in(folder);
  if (!names.ok()) return std::move(names).error();
  std::vector<Found> files;
  for (std::string& name : names.value()) {
    struct stat status;
    if (::fstatat(folder, name.c_str(), &status, AT_SYMLINK_NOFOLLOW) != 0) continue;
    const std::uint64_t bytes =
        is_file_object_name(name) ? file_object_bytes(folder, name) : bytes_on_disk(status);
    files.push_back({std::move(name), posix::mtime_ns(status), bytes});
  }
  return files;
}

class Collection {
 public:
  Collection(const StoreFolders& folders, const StoreLock& lock, Instant now)
      : folders_(folders), lock_(lock), now_(now) {}

  Status add_pinned() {
    Result<std::vector<Pin>> pins = list_pins(folders_.pins.get());
    if (!pins.ok()) return std::move(pins).error();
    const Digest* last = nullptr;
    for (const Pin& pin : pins.value()) {
      if (last != nullptr && *last == pin.id) continue;
      last = &pin.id;
      if (Status added = add_content(pin.id, needed_); !added.ok()) return added;
    }
    return success();
  }

  Status add_unwanted(const Digest& tree) {
    drops_orphans_ = drops_orphans_ || !has_object(folders_, tree_name(tree), false);
    return add_content(tree, unwanted_);
  }

  /// What living intakes need; those of dead processes are removed.
  Status settle_intakes() {
    Result<std::vector<std::string>> names = posix::names_in(folders_.intakes.get());
    if (!names.ok()) return std::move(names).error();
    for (const std::string& name : names.value()) {
      if (Status settled = settle_intake(name); !settled.ok()) return settled;
    }
    return success();
  }

  Status remove(const StoreLimits& limits) {
    std::sort(needed_.begin(), needed_.end());
    std::sort(unwanted_.begin(), unwanted_.end());
    Result<std::vector<Found>> files = files_in(folders_.objects.get());
    if (!files.ok()) return std::move(files).error();
    std::sort(files.value().begin(), files.value().end(),
              [](const Found& one, const Found& other) { return one.used_ns < other.used_ns; });
    std::uint64_t kept_bytes = 0;
    for (const Found& file : files.value()) kept_bytes += file.bytes;
    for (const Found& file : files.value()) {
      const bool is_over = is_older(file, limits.max_age) || kept_bytes > limits.max_bytes;
      if (is_file_object_name(file.name)) {
        if (Status trimmed = trim_file_object(file.name, is_over); !trimmed.ok()) return trimmed;
        kept_bytes = kept_bytes + file_object_bytes(folders_.objects.get(), file.name) - file.bytes;
        continue;
      }
      if (!is_over && unwanted_.empty()) continue;
      const std::optional<std::vector<Digest>> ids = ids_in(file.name);
      if (!ids || has_any(needed_, *ids) || (!is_over && !has_any(unwanted_, *ids))) continue;
      if (::unlinkat(folders_.objects.get(), file.name.c_str(), 0) != 0 && errno != ENOENT)
        return store_error(folders_, "cannot remove unused data", errno);
      kept_bytes -= file.bytes;
    }
    return success();
  }

  Status remove_old_damaged() {
    Result<std::vector<Found>> files = files_in(folders_.damaged.get());
    if (!files.ok()) return std::move(files).error();
    for (const Found& file : files.value()) {
      if (is_older(file, damaged_kept)) ::unlinkat(folders_.damaged.get(), file.name.c_str(), 0);
    }
    return success();
  }

 private:
  /// Also runs within the limits, to free what a killed writer left uncommitted.
  Status trim_file_object(const std::string& name, bool is_over) {
    Result<FileObject> object = FileObject::open(folders_, name);
    if (!object.ok())
      return is_absence(object.error()) ? FileObject::remove(folders_, name) : success();
    return object.value().trim([&](const Digest& id) {
      return std::binary_search(needed_.begin(), needed_.end(), id) ||
             (!is_over && !std::binary_search(unwanted_.begin(), unwanted_.end(), id) &&
              !(drops_orphans_ && is_orphan(id)));
    });
  }

  /// Whether no manifest in the store names the chunk. False if they cannot all be read.
  bool is_orphan(const Digest& chunk) {
    if (!listed_) listed_ = read_listed_chunks();
    return listed_->ok() && !std::ranges::binary_search(listed_->value(), chunk);
  }

  Result<std::vector<Digest>> read_listed_chunks() {
    const Result<std::vector<Found>> files = files_in(folders_.objects.get());
    if (!files.ok()) return files.error();
    std::vector<Digest> chunks;
    for (const Found& file : files.value()) {
      const std::optional<Digest> id = object_id(file.name);
      if (!id || file.name != tree_name(*id) || std::ranges::binary_search(needed_, *id)) continue;
      if (Status added = add_content(*id, chunks); !added.ok()) return std::move(added).error();
      // Reading it was not a use.
      const timespec used{file.used_ns / 1'000'000'000, file.used_ns % 1'000'000'000};
      const std::array<timespec, 2> times{used, used};
      (void)::utimensat(folders_.objects.get(), file.name.c_str(), times.data(), 0);
    }
    std::sort(chunks.begin(), chunks.end());
    return chunks;
  }

  Status add_content(const Digest& id, std::vector<Digest>& to) {
    to.push_back(id);
    Result<std::string> bytes = load_tree(folders_, id, &lock_);
    // A damaged manifest cannot tell its chunks: the tree is lost here, for others to bring back.
    if (!bytes.ok() && is_absence(bytes.error())) return success();
    if (!bytes.ok()) return std::move(bytes).error();
    Result<Manifest> manifest = decode_manifest(bytes.value());
    if (!manifest.ok()) return std::move(manifest).error();
    for (const TreeEntry& entry : manifest.value().entries)
      to.insert(to.end(), entry.chunks.begin(), entry.chunks.end());
    return success();
  }

  Status settle_intake(const std::string& name) {
    const std::string keep = name + "/keep";
    // NFS grants an exclusive lock only on a descriptor that is open for writing.
    const posix::Fd fd(
        ::openat(folders_.intakes.get(), keep.c_str(), O_RDWR | O_NOFOLLOW | O_CLOEXEC));
    if (!fd.valid() && errno != ENOENT)
      return store_error(folders_, "cannot remove unused data", errno);
    if (!fd.valid() || ::flock(fd.get(), LOCK_EX | LOCK_NB) == 0)
      return posix::remove_tree_at(folders_.intakes.get(), name);
    constexpr std::size_t no_limit = std::numeric_limits<std::size_t>::max();
    Result<std::string> bytes = posix::read_file_at(folders_.intakes.get(), keep, no_limit);
    if (!bytes.ok() && bytes.error().code == Code::not_found) return success();  // it just ended
    if (!bytes.ok()) return std::move(bytes).error();
    const std::string_view ids = bytes.value();
    for (std::size_t at = 0; at + Digest::size_bytes <= ids.size(); at += Digest::size_bytes)
      needed_.push_back(*Digest::from_bytes(ids.substr(at, Digest::size_bytes)));
    return success();
  }

  /// Nothing of what is none of ours, or cannot be read now: it is left alone.
  std::optional<std::vector<Digest>> ids_in(const std::string& name) const {
    const std::optional<Digest> id = object_id(name);
    if (!id) return std::nullopt;
    if (!is_pack_name(name)) return std::vector{*id};
    const Result<std::vector<ChunkRow>> rows = read_pack_list(folders_.objects.get(), name);
    if (!rows.ok()) return std::nullopt;
    std::vector<Digest> ids;
    for (const ChunkRow& row : rows.value()) ids.push_back(row.id);
    return ids;
  }

  static bool has_any(const std::vector<Digest>& sorted, const std::vector<Digest>& ids) {
    return std::any_of(ids.begin(), ids.end(), [&](const Digest& id) {
      return std::binary_search(sorted.begin(), sorted.end(), id);
    });
  }

  bool is_older(const Found& file, Duration age) const {
    return now_.since_epoch_ms - file.used_ns / 1'000'000 > age.count_ms;
  }

  const StoreFolders& folders_;
  const StoreLock& lock_;
  Instant now_;
  std::vector<Digest> needed_;
  std::vector<Digest> unwanted_;
  /// The manifest of an unwanted tree is absent, so any chunk without a manifest may be one of its.
  bool drops_orphans_ = false;
  std::optional<Result<std::vector<Digest>>> listed_;  ///< the chunks of unpinned trees, sorted
};

}  // namespace

Result<std::unique_ptr<StoreFolders>> StoreFolders::open(const std::string& path) {
  if (Status made = posix::make_folders(path, 0700); !made.ok()) return std::move(made).error();
  Result<posix::Fd> root = posix::open_folder(path);
  if (!root.ok()) return std::move(root).error();
  auto folders = std::make_unique<StoreFolders>();
  folders->path = path;
  folders->root = std::move(root).value();
  Result<std::string> found = posix::read_file_at(folders->root.get(), "format", 4096);
  const bool is_new = !found.ok() && found.error().code == Code::not_found;
  if (!found.ok() && !is_new) return std::move(found).error();
  if (found.ok() && found.value() != format)
    return Error{Code::unsupported, "the store " + path +
                                        " was created by a different version of gpl. Upgrade gpl, "
                                        "or move that directory elsewhere"};
  Status opened = is_new ? make_store_folders(*folders) : open_all(*folders);
  if (!opened.ok()) return std::move(opened).error();
  folders->index = std::make_shared<ChunkIndex>(*folders);
  return Result<std::unique_ptr<StoreFolders>>(std::move(folders));
}

Result<unsigned> StoreFolders::sync_names() {
  struct stat before;
  if (::fstat(objects.get(), &before) != 0)
    return store_error(*this, "cannot stat the object directory", errno);
  const std::int64_t ctime_ns = posix::ctime_ns(before);
  if (safe_ctime_ns_ == ctime_ns) return 0U;
  if (!posix::sync_file(objects.get()))
    return store_error(*this, "cannot sync the object directory", errno);
  // Within the same tick another name may come, and the time would not tell.
  safe_ctime_ns_ = ctime_ns + tick_ns < now_ns() ? ctime_ns : 0;
  return 1U;
}

Error store_error(const StoreFolders& folders, std::string_view what, int errno_value) {
  Error error = posix::io_error(std::string(what) + " in the store " + folders.path, errno_value);
  if (errno_value == ENOSPC || errno_value == EDQUOT)
    error.message += ". Free some space there and try again";
  return error;
}

Result<StoreLock> StoreLock::shared(const StoreFolders& folders) { return take(folders, LOCK_SH); }

Result<StoreLock> StoreLock::exclusive(const StoreFolders& folders) {
  return take(folders, LOCK_EX);
}

Result<StoreLock> StoreLock::take(const StoreFolders& folders, int operation) {
  posix::Fd fd(
      ::openat(folders.root.get(), "lock", O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600));
  if (!fd.valid()) return store_error(folders, "cannot open the lock file", errno);
  while (::flock(fd.get(), operation) != 0) {
    if (errno != EINTR) return store_error(folders, "cannot acquire the lock", errno);
  }
  return StoreLock(std::move(fd));
}

Result<ChunkStore> ChunkStore::open(const std::string& folder) {
  Result<std::unique_ptr<StoreFolders>> folders = StoreFolders::open(folder);
  if (!folders.ok()) return std::move(folders).error();
  return ChunkStore(std::move(folders).value());
}

Result<StoredChunk> ChunkStore::chunk(const Digest& id) const {
  OpenObject pack;
  return chunk(id, pack);
}

Result<StoredChunk> ChunkStore::chunk(const Digest& id, OpenObject& pack) const {
  Result<StoredChunk> chunk = load_chunk(*folders_, id, pack);
  // The chunk may just have moved to another object.
  if (!chunk.ok() && (chunk.error().code == Code::busy || chunk.error().code == Code::not_found))
    chunk = load_chunk(*folders_, id, pack);
  if (!chunk.ok()) folders_->has_missed = true;
  return chunk.ok() ? std::move(chunk) : as_missing(std::move(chunk).error());
}

Result<Chunk> ChunkStore::any_chunk(const Digest& id) const {
  if (const auto output = outputs().find(id); output && !has(id)) {
    if (std::optional<Chunk> read = output->read()) return *std::move(read);
    return Error{Code::not_found, "the output file with chunk " + id.hex() + " is gone"};
  }
  Result<StoredChunk> stored = chunk(id);
  if (!stored.ok()) return stored.error();
  return std::move(stored).value().chunk;
}

bool ChunkStore::link_file(const TreeEntry& entry, int destination,
                           const std::function<bool()>& interrupted) const {
  return FilePosition::applies_to(entry.size_bytes) &&
         FileLinker(*this, *folders_, entry, interrupted).link(destination);
}

Result<std::string> ChunkStore::encoded_tree(const Digest& id) const {
  Result<std::string> bytes = load_tree(*folders_, id, nullptr);
  if (!bytes.ok() && bytes.error().code == Code::invalid) folders_->has_missed = true;
  return bytes.ok() ? std::move(bytes) : as_missing(std::move(bytes).error());
}

Result<Manifest> ChunkStore::tree(const Digest& id) const {
  Result<std::string> bytes = encoded_tree(id);
  if (!bytes.ok()) return std::move(bytes).error();
  return decode_manifest(bytes.value());
}

Result<bool> ChunkStore::is_whole(const Digest& id) const {
  Result<Manifest> manifest = tree(id);
  if (!manifest.ok() && manifest.error().code == Code::not_found) return false;
  if (!manifest.ok()) return std::move(manifest).error();
  ChunkLookup chunks(*folders_, false);
  for (const TreeEntry& entry : manifest.value().entries)
    for (const Digest& each : entry.chunks)
      if (!chunks.has(each)) return false;
  return true;
}

bool ChunkStore::has(const Digest& id) const { return lookup().has(id); }

Result<Intake> ChunkStore::intake() const { return Intake::begin(*folders_); }

Status ChunkStore::pin(const Pin& pin, posix::Durability durability) const {
  const Result<StoreLock> lock = StoreLock::shared(*folders_);
  if (!lock.ok()) return lock.error();
  if (!is_owner(pin.owner)) return bad_owner(pin);
  const posix::Fd made(::openat(folders_->pins.get(), pin_file(pin).c_str(),
                                O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600));
  if (!made.valid()) return posix::io_error("cannot pin " + pin.id.hex());
  if (durability == posix::Durability::synced && !posix::sync_file(folders_->pins.get()))
    return store_error(*folders_, "cannot sync the pins", errno);
  return success();
}

Status ChunkStore::unpin(const Pin& pin) const {
  if (!is_owner(pin.owner)) return bad_owner(pin);
  if (::unlinkat(folders_->pins.get(), pin_file(pin).c_str(), 0) == 0 || errno == ENOENT)
    return success();
  return posix::io_error("cannot unpin " + pin.id.hex());
}

Result<std::vector<Pin>> ChunkStore::pins() const { return list_pins(folders_->pins.get()); }

Status ChunkStore::collect(const StoreLimits& limits, Instant now,
                           const std::vector<Digest>& unwanted) const {
  const Result<StoreLock> lock = StoreLock::exclusive(*folders_);
  if (!lock.ok()) return lock.error();
  Collection collection(*folders_, lock.value(), now);
  if (Status added = collection.add_pinned(); !added.ok()) return added;
  for (const Digest& tree : unwanted)
    if (Status added = collection.add_unwanted(tree); !added.ok()) return added;
  if (Status settled = collection.settle_intakes(); !settled.ok()) return settled;
  if (Status removed = collection.remove_old_damaged(); !removed.ok()) return removed;
  Status removed = collection.remove(limits);
  folders_->index->forget();
  return removed;
}

std::optional<Digest> object_id(std::string_view name) {
  constexpr std::size_t digits = 2 * Digest::size_bytes;
  const std::string_view suffix = name.substr(std::min(digits, name.size()));
  // .z: chunks as earlier builds kept them, which are only collected.
  if (!suffix.empty() && suffix != ".p" && suffix != ".z" && suffix != ".t" && suffix != ".f")
    return std::nullopt;
  return Digest::from_hex(name.substr(0, digits));
}

bool ChunkLookup::has(const Digest& id) {
  const std::optional<ChunkIndex::Place> place = folders_.index->find(id);
  if (!place) return has_object(folders_, raw_chunk_name(id), is_use_);
  const auto [known, is_new] = objects_.try_emplace(place->object);
  if (is_new) known->second = has_object(folders_, *place->object, is_use_);
  return known->second;
}

bool has_tree(const StoreFolders& folders, const Digest& id) {
  return has_object(folders, tree_name(id));
}

Status ChunkStore::link_chunks_of(const ChunkStore& source, const Manifest& tree) const {
  SyncBatch batch;
  Status linked = success();
  if (const Result<StoreLock> lock = StoreLock::shared(*folders_); lock.ok())
    linked = link_objects(*source.folders_, tree, *folders_, batch);
  folders_->index->forget();
  return linked.ok() ? batch.sync() : linked;
}

}  // namespace gpl::artifact
