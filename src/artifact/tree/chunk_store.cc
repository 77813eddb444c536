#include "gpl/artifact/chunk_store.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "artifact/tree/chunk_index.h"
#include "artifact/tree/collection.h"
#include "artifact/tree/file_linker.h"
#include "artifact/tree/file_object.h"
#include "artifact/tree/positional_io.h"
#include "artifact/tree/references.h"
#include "artifact/tree/stored_objects.h"
#include "gpl/artifact/chunk.h"
#include "gpl/artifact/early_files.h"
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
Error as_missing(const StoreFolders& folders, Error error) {
  if (error.code != Code::invalid) return error;
  ++folders.misses;
  return {Code::not_found, std::move(error.message)};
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
Result<StoredChunk> load_chunk(const StoreFolders& folders, const Digest& id, OpenObject& object,
                               const StoreLock* lock = nullptr) {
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
    return object_failure(folders, std::exchange(object, {}), std::move(chunk).error(), lock);
  return StoredChunk{std::move(chunk).value(), is_packed ? posix::Fd() : std::move(object.file)};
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

}  // namespace

Result<std::vector<Pin>> list_pins(const StoreFolders& folders) {
  // A descriptor of its own, because other threads may be listing the pins too.
  const posix::Fd folder(::openat(folders.pins.get(), ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  Result<std::vector<std::string>> names = posix::names_in(folder.get());
  if (!names.ok()) return std::move(names).error();
  std::vector<Pin> pins;
  for (const std::string& name : names.value()) {
    if (std::optional<Pin> pin = pin_of(name)) pins.push_back(std::move(*pin));
  }
  return pins;
}

Result<std::string> load_root(const StoreFolders& folders, const Digest& id,
                              const StoreLock* lock) {
  Result<OpenObject> object = open_object(folders, tree_name(id));
  if (!object.ok()) return std::move(object).error();
  const Result<SharedBytes> frame = read_file(object.value(), max_manifest_bytes);
  Result<std::string> bytes =
      frame.ok() ? decompress(frame.value(), max_manifest_bytes) : frame.error();
  if (bytes.ok() && digest_of(bytes.value()) != id)
    bytes = Error{Code::invalid, "its content does not match its hash"};
  if (bytes.ok()) return bytes;
  return as_missing(folders,
                    object_failure(folders, object.value(), std::move(bytes).error(), lock));
}

Result<Chunk> load_page(const StoreFolders& folders, const Digest& id, OpenObject& pack,
                        const StoreLock* lock) {
  Result<StoredChunk> page = load_chunk(folders, id, pack, lock);
  if (page.ok()) return std::move(page).value().chunk;
  if (page.error().code != Code::not_found || folders.index->is_complete())
    return as_missing(folders, std::move(page).error());
  // A collection would delete the chunks below a page that it takes for absent.
  folders.index->forget();
  return Error{Code::io, "cannot open all objects of the store " + folders.path};
}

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
  folders->references = std::make_shared<References>(*folders);
  folders->early = std::make_shared<EarlyFiles>(path + "/early");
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
  if (!chunk.ok()) ++folders_->misses;
  return chunk.ok() ? std::move(chunk) : as_missing(*folders_, std::move(chunk).error());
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
  return load_root(*folders_, id);
}

Result<Manifest> ChunkStore::tree(const Digest& id) const {
  Result<std::string> root = encoded_tree(id);
  if (!root.ok()) return std::move(root).error();
  return decode({std::move(root).value()});
}

Result<Manifest> ChunkStore::decode(const EncodedTree& tree) const {
  OpenObject pack;
  auto given = tree.pages.begin();
  const auto load = [&](const Digest& id) -> Result<Chunk> {
    if (given != tree.pages.end() && given->id() == id) return *given++;
    return load_page(*folders_, id, pack);
  };
  Manifest manifest;
  const Status read = visit_entries(tree.root, load, [&](TreeEntry&& entry) {
    manifest.entries.push_back(std::move(entry));
    return success();
  });
  if (!read.ok()) return read.error();
  return manifest;
}

Status ChunkStore::visit_tree(const Digest& id, const EntryVisitor& visit) const {
  const Result<std::string> root = encoded_tree(id);
  if (!root.ok()) return root.error();
  OpenObject pack;
  return visit_entries(
      root.value(), [&](const Digest& page) { return load_page(*folders_, page, pack); }, visit);
}

Result<bool> ChunkStore::is_whole(const Digest& id) const {
  ChunkLookup chunks(*folders_, false);
  const Status read = visit_tree(id, [&](TreeEntry&& entry) -> Status {
    if (std::ranges::all_of(entry.chunks, [&](const Digest& each) { return chunks.has(each); }))
      return success();
    return Error{Code::not_found, ""};
  });
  if (!read.ok() && read.error().code != Code::not_found) return read.error();
  return read.ok();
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

Result<std::vector<Pin>> ChunkStore::pins() const { return list_pins(*folders_); }

Status ChunkStore::collect(const StoreLimits& limits, Instant now,
                           const std::vector<Digest>& unwanted) const {
  return collect_objects(*folders_, limits, now, unwanted);
}

Status ChunkStore::free(const std::vector<Digest>& unwanted) const {
  return collect_objects(*folders_, std::nullopt, {}, unwanted);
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
