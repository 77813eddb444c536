#include "artifact/tree/collection.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <limits>
#include <set>
#include <unordered_set>
#include <utility>

#include "artifact/tree/chunk_index.h"
#include "artifact/tree/references.h"
#include "gpl/posix/file_system.h"

namespace gpl::artifact {
namespace {

using Digests = std::unordered_set<Digest, DigestHash>;

constexpr Duration damaged_kept = seconds(std::int64_t{7} * 86'400);

/// One file of the store.
struct Found {
  std::string name;
  std::int64_t used_ns = 0;
  std::uint64_t bytes = 0;
};

std::uint64_t bytes_on_disk(const struct stat& status) {
  return static_cast<std::uint64_t>(status.st_blocks) * 512;
}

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
  /// The references must be up to date.
  Collection(const StoreFolders& folders, const StoreLock& lock, Instant now)
      : folders_(folders), lock_(lock), now_(now) {}

  Status add_unwanted(const Digest& tree) {
    drops_orphans_ = drops_orphans_ ||
                     ::faccessat(folders_.objects.get(), tree_name(tree).c_str(), F_OK, 0) != 0;
    return add_content({tree}, unwanted_);
  }

  /// What living intakes need; those of dead processes are removed.
  Status settle_intakes() {
    Result<std::vector<std::string>> names = posix::names_in(folders_.intakes.get());
    if (!names.ok()) return std::move(names).error();
    for (const std::string& name : names.value()) {
      if (Status settled = settle_intake(name); !settled.ok()) return settled;
    }
    std::ranges::sort(of_intakes_);
    return success();
  }

  Status remove(const StoreLimits& limits) {
    Result<std::vector<Found>> files = files_in(folders_.objects.get());
    if (!files.ok()) return std::move(files).error();
    std::ranges::sort(files.value(), {}, &Found::used_ns);
    std::uint64_t kept_bytes = 0;
    for (const Found& file : files.value()) kept_bytes += file.bytes;
    for (const Found& file : files.value()) {
      const bool is_over = is_older(file, limits.max_age) || kept_bytes > limits.max_bytes;
      const Result<bool> is_gone = remove_unneeded(file.name, is_over);
      if (!is_gone.ok()) return is_gone.error();
      if (is_file_object_name(file.name))
        kept_bytes = kept_bytes + file_object_bytes(folders_.objects.get(), file.name) - file.bytes;
      else if (is_gone.value())
        kept_bytes -= file.bytes;
    }
    return success();
  }

  /// Finds the objects by the index, without listing the store.
  Status remove_unwanted(const std::vector<Digest>& trees) {
    drops_orphans_ = false;
    std::set<std::string> names;
    for (const Digest& tree : trees) names.insert(tree_name(tree));
    for (const Digest& id : unwanted_) {
      if (is_needed(id)) continue;
      const std::optional<ChunkIndex::Place> place = folders_.index->find(id);
      names.insert(place ? *place->object : raw_chunk_name(id));
    }
    for (const std::string& name : names)
      if (const Result<bool> is_gone = remove_unneeded(name, false); !is_gone.ok())
        return is_gone.error();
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
  bool is_needed(const Digest& id) const {
    return folders_.references->has(id) || std::ranges::binary_search(of_intakes_, id);
  }

  bool is_unwanted(const Digest& id) {
    return unwanted_.contains(id) || (drops_orphans_ && is_orphan(id));
  }

  /// Removes the object if it is not needed, and is unwanted or over the limits. Returns whether it
  /// did; a file object may lose only some chunks.
  Result<bool> remove_unneeded(const std::string& name, bool is_over) {
    if (is_file_object_name(name)) {
      if (Status trimmed = trim_file_object(name, is_over); !trimmed.ok()) return trimmed.error();
      return false;
    }
    if (!is_over && unwanted_.empty()) return false;
    const std::optional<std::vector<Digest>> ids = ids_in(name);
    if (!ids || std::ranges::any_of(*ids, [&](const Digest& id) { return is_needed(id); }) ||
        (!is_over && std::ranges::none_of(*ids, [&](const Digest& id) { return is_unwanted(id); })))
      return false;
    if (::unlinkat(folders_.objects.get(), name.c_str(), 0) != 0 && errno != ENOENT)
      return store_error(folders_, "cannot remove unused data", errno);
    folders_.index->remove(name, *ids);
    return true;
  }

  /// Also runs within the limits, to free what a killed writer left uncommitted.
  Status trim_file_object(const std::string& name, bool is_over) {
    Result<FileObject> object = FileObject::open(folders_, name);
    if (!object.ok())
      return object.error().code == Code::not_found ? FileObject::remove(folders_, name)
                                                    : success();
    std::vector<Digest> dropped;
    Status trimmed = object.value().trim([&](const Digest& id) {
      if (is_needed(id) || (!is_over && !is_unwanted(id))) return true;
      dropped.push_back(id);
      return false;
    });
    if (dropped.empty()) return trimmed;
    folders_.index->remove(name, dropped);
    // An object that is linked or being read keeps its chunks.
    if (const Result<FileObject> rest = FileObject::open(folders_, name); rest.ok())
      if (const Result<FileObject::Rows> rows = rest.value().rows(); rows.ok())
        folders_.index->add(name, rows.value());
    return trimmed;
  }

  /// Whether no manifest in the store names the chunk. False if they cannot all be read.
  bool is_orphan(const Digest& chunk) {
    if (!listed_)
      listed_ =
          folders_.references->lacks_page() ? Error{Code::not_found, ""} : read_listed_chunks();
    return listed_->ok() && !listed_->value().contains(chunk);
  }

  Result<Digests> read_listed_chunks() {
    const Result<std::vector<Found>> files = files_in(folders_.objects.get());
    if (!files.ok()) return files.error();
    Digests chunks;
    for (const Found& file : files.value()) {
      const std::optional<Digest> id = object_id(file.name);
      if (!id || file.name != tree_name(*id) || is_needed(*id)) continue;
      if (Status added = add_content({*id}, chunks); !added.ok()) return std::move(added).error();
      // Reading it was not a use.
      const timespec used{file.used_ns / 1'000'000'000, file.used_ns % 1'000'000'000};
      const std::array<timespec, 2> times{used, used};
      (void)::utimensat(folders_.objects.get(), file.name.c_str(), times.data(), 0);
    }
    return chunks;
  }

  /// Adds the listing and all that it names, unless a pin needs it.
  Status add_content(const Listing& listing, Digests& to) {
    if (folders_.references->has_listing(listing) || !to.insert(listing.id).second)
      return success();
    const Result<Listed> listed = read_listing(folders_, listing, &lock_);
    if (!listed.ok())
      return listed.error().code == Code::not_found ? success() : Status(listed.error());
    to.insert_range(listed.value().chunks);
    for (const Listing& page : listed.value().pages)
      if (Status added = add_content(page, to); !added.ok()) return added;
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
      of_intakes_.push_back(*Digest::from_bytes(ids.substr(at, Digest::size_bytes)));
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

  bool is_older(const Found& file, Duration age) const {
    return now_.since_epoch_ms - file.used_ns / 1'000'000 > age.count_ms;
  }

  const StoreFolders& folders_;
  const StoreLock& lock_;
  Instant now_;
  std::vector<Digest> of_intakes_;  ///< sorted
  Digests unwanted_;
  /// The manifest of an unwanted tree is absent, so any chunk without a manifest may be one of its.
  bool drops_orphans_ = false;
  std::optional<Result<Digests>> listed_;  ///< the chunks of unpinned trees
};

}  // namespace

Status collect_objects(const StoreFolders& folders, const std::optional<StoreLimits>& limits,
                       Instant now, const std::vector<Digest>& unwanted) {
  const std::lock_guard counting(folders.references->mutex);
  // Under the lock, only the pins that have come since this first update need to be read.
  if (Status counted = folders.references->update(nullptr); !counted.ok()) return counted;
  const Result<StoreLock> lock = StoreLock::exclusive(folders);
  if (!lock.ok()) return lock.error();
  if (Status counted = folders.references->update(&lock.value()); !counted.ok()) return counted;
  Collection collection(folders, lock.value(), now);
  for (const Digest& tree : unwanted)
    if (Status added = collection.add_unwanted(tree); !added.ok()) return added;
  if (Status settled = collection.settle_intakes(); !settled.ok()) return settled;
  if (!limits) return collection.remove_unwanted(unwanted);
  if (Status removed = collection.remove_old_damaged(); !removed.ok()) return removed;
  Status removed = collection.remove(*limits);
  folders.index->forget();
  return removed;
}

}  // namespace gpl::artifact
