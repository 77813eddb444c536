#include "gpl/attempt/cache_eviction.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <utility>
#include <vector>

#include "gpl/artifact/folder.h"
#include "gpl/attempt/job_cache.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/file_system.h"

namespace gpl::attempt {
namespace {

/// In an owner's directory, beside `files`: the unit that is being deleted.
constexpr const char* evicted_unit_name = "evicted";

struct CacheUnit {
  std::string owner;
  bool is_environment = false;
  std::string name;
  std::uint64_t bytes = 0;
  std::int64_t used_at_s = 0;
};

/// Jobs control these names, so a link is never followed.
posix::Fd open_cache_directory(int at, const std::string& name) {
  return posix::Fd(::openat(at, name.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
}

posix::Fd open_units_of(int owner, bool environments) {
  posix::Fd files = open_cache_directory(owner, cache_files_directory);
  if (!environments) return files;
  return open_cache_directory(files.get(), cache_environments_directory);
}

/// Returns an invalid descriptor if the environment may be in use.
posix::Fd lock_unused(int owner, const std::string& name) {
  const posix::Fd unit = open_cache_directory(open_units_of(owner, true).get(), name);
  if (!unit.valid() || ::faccessat(unit.get(), pinned_marker, F_OK, 0) != 0) return {};
  return lock_environment(owner, name, LOCK_EX | LOCK_NB);
}

/// One pass over STATE/caches. It requires the exclusive lock of that directory.
class CacheTrimmer {
 public:
  CacheTrimmer(int root, const CacheLimits& limits, const std::function<bool()>& should_stop)
      : root_(root), limits_(limits), should_stop_(should_stop) {}

  Status run() {
    for (const std::string& owner : posix::names_in(root_).value_or({})) list_units(owner);
    std::ranges::stable_sort(units_, {}, &CacheUnit::used_at_s);
    for (const CacheUnit& unit : units_) {
      if (is_stopped() || !must_evict(unit)) break;
      evict(unit);
    }
    return status_;
  }

 private:
  bool is_stopped() const { return should_stop_ && should_stop_(); }
  bool keeps_nothing() const { return limits_.max_bytes == 0U; }

  void list_units(const std::string& owner) {
    const posix::Fd directory = open_cache_directory(root_, owner);
    if (!directory.valid()) return;
    delete_evicted(directory.get());  // left by a pass that was killed
    // A full disk causes frequent passes, which need not measure what they cannot evict.
    const bool is_busy = !limits_.max_bytes && ::flock(directory.get(), LOCK_EX | LOCK_NB) != 0;
    ::flock(directory.get(), LOCK_UN);
    const posix::Fd files = open_units_of(directory.get(), false);
    const posix::Fd environments = open_units_of(directory.get(), true);
    if (!files.valid()) return;
    for (const std::string& name : posix::names_in(files.get()).value_or({}))
      if (!is_busy && (name != cache_environments_directory || !environments.valid()))
        add(files.get(), {owner, false, name});
    if (!environments.valid()) return;
    for (const std::string& name : posix::names_in(environments.get()).value_or({}))
      if (!is_busy || lock_unused(directory.get(), name).valid())
        add(environments.get(), {owner, true, name});
  }

  void add(int parent, CacheUnit unit) {
    std::vector<std::string> pending;
    if (!keeps_nothing() && count_entry(parent, unit.name, unit)) pending.push_back(unit.name);
    while (!pending.empty() && !is_stopped()) {
      const std::string path = std::move(pending.back());
      pending.pop_back();
      const Result<artifact::Folder> directory = artifact::Folder::read(parent, path);
      if (!directory.ok()) continue;
      for (const posix::FolderName& child : directory.value().names)
        if (count_entry(directory.value().fd.get(), child.name, unit))
          pending.push_back(path + "/" + child.name);
    }
    total_bytes_ += unit.bytes;
    units_.push_back(std::move(unit));
  }

  /// Returns true for a directory.
  static bool count_entry(int at, const std::string& name, CacheUnit& unit) {
    struct stat status = {};
    if (::fstatat(at, name.c_str(), &status, AT_SYMLINK_NOFOLLOW) != 0) return false;
    const bool is_directory = S_ISDIR(status.st_mode);
    // Environments share files through hard links.
    unit.bytes += static_cast<std::uint64_t>(status.st_blocks) * 512 /
                  std::max<std::uint64_t>(is_directory ? 1 : status.st_nlink, 1);
    // This walk itself changes the access time of a directory.
    unit.used_at_s = std::max<std::int64_t>(
        {unit.used_at_s, status.st_mtime, is_directory ? 0 : status.st_atime});
    return is_directory;
  }

  bool must_evict(const CacheUnit& unit) const {
    if (keeps_nothing() || (limits_.max_bytes && total_bytes_ > *limits_.max_bytes)) return true;
    if (limits_.max_unused &&
        unit.used_at_s < (posix::wall_clock().since_epoch_ms - limits_.max_unused->count_ms) / 1000)
      return true;
    struct statvfs disk = {};
    return ::fstatvfs(root_, &disk) == 0 && disk.f_bavail * disk.f_frsize < limits_.min_free_bytes;
  }

  void evict(const CacheUnit& unit) {
    const posix::Fd owner = open_cache_directory(root_, unit.owner);
    if (!owner.valid()) return;
    const posix::Fd unused =
        unit.is_environment ? lock_unused(owner.get(), unit.name) : posix::Fd();
    if (!unused.valid() && ::flock(owner.get(), LOCK_EX | LOCK_NB) != 0) return;
    const posix::Fd parent = open_units_of(owner.get(), unit.is_environment);
    // Moving a directory needs write permission on it.
    if (const posix::Fd moved = open_cache_directory(parent.get(), unit.name); moved.valid())
      ::fchmod(moved.get(), 0700);
    const bool is_moved =
        ::renameat(parent.get(), unit.name.c_str(), owner.get(), evicted_unit_name) == 0;
    if (!is_moved && errno != ENOENT && parent.valid())
      status_ = posix::io_error("cannot evict " + unit.name + " from the job cache " + unit.owner);
    ::flock(owner.get(), LOCK_UN);
    if (unused.valid()) ::flock(unused.get(), LOCK_UN);
    if (!is_moved) return;
    total_bytes_ -= unit.bytes;
    // Otherwise a power loss could bring the unit back with some of its files deleted.
    (void)posix::sync_file(parent.get());
    delete_evicted(owner.get());
  }

  void delete_evicted(int owner) {
    if (Status removed = posix::remove_tree_at(owner, evicted_unit_name); !removed.ok())
      status_ = std::move(removed);
  }

  int root_;
  const CacheLimits& limits_;
  const std::function<bool()>& should_stop_;
  std::vector<CacheUnit> units_;
  std::uint64_t total_bytes_ = 0;
  Status status_ = success();
};

}  // namespace

CacheLimits CacheLimits::routine(const std::string& state_directory,
                                 std::optional<std::uint64_t> max_bytes) {
  constexpr std::uint64_t gib = std::uint64_t{1} << 30U;
  struct statvfs disk = {};
  const std::string path = state_directory + "/" + caches_directory;  // it may be another disk
  const std::uint64_t tenth =
      ::statvfs(path.c_str(), &disk) == 0 ? disk.f_blocks * disk.f_frsize / 10 : 0;
  // With less free space than this, a worker evicts copies of results.
  return {max_bytes.value_or(std::max(tenth, 20 * gib)), std::min(tenth, 10 * gib),
          seconds(std::int64_t{30} * 86400)};
}

Status trim_caches(const std::string& state_directory, const CacheLimits& limits,
                   const std::function<bool()>& should_stop) {
  const std::string path = state_directory + "/" + caches_directory;
  const Result<posix::Fd> root = posix::open_folder(path);
  if (!root.ok()) return root.error().code == Code::not_found ? success() : Status(root.error());
  if (::flock(root.value().get(), LOCK_EX | LOCK_NB) != 0)
    return errno == EWOULDBLOCK
               ? Error{Code::busy, "another process is trimming the job caches. Try again later"}
               : posix::io_error("cannot lock " + path);
  Status trimmed = CacheTrimmer(root.value().get(), limits, should_stop).run();
  ::flock(root.value().get(), LOCK_UN);  // a forked child may have a copy of the descriptor
  return trimmed;
}

}  // namespace gpl::attempt
