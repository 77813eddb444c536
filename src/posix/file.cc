#include "gpl/posix/file.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <memory>
#include <vector>

#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"
#include "gpl/posix/fd.h"
#include "gpl/posix/file_system.h"
#include "gpl/posix/job_files.h"
#include "gpl/posix/random.h"
#include "posix/directory_entries.h"

namespace gpl::posix {
namespace {

// True when the folder is there afterwards; else errno says why not.
bool make_folder(const std::string& path, mode_t mode) {
  if (::mkdir(path.c_str(), mode) == 0) return true;
  struct stat status;
  if (errno != EEXIST) return false;
  if (::stat(path.c_str(), &status) == 0 && S_ISDIR(status.st_mode)) return true;
  errno = ENOTDIR;
  return false;
}

/// An empty file `part` for this process alone: two that replace the same file take turns, and one
/// that is killed leaves no more than this. Where there are no locks they had better not meet.
Fd take_part(int at, const std::string& part) {
  while (true) {
    Fd fd(::openat(at, part.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600));
    if (!fd.valid()) return fd;
    const bool locked = ::flock(fd.get(), LOCK_EX) == 0;
    struct stat own;
    struct stat named;
    const bool same = ::fstat(fd.get(), &own) == 0 &&
                      ::fstatat(at, part.c_str(), &named, AT_SYMLINK_NOFOLLOW) == 0 &&
                      own.st_dev == named.st_dev && own.st_ino == named.st_ino;
    // Else who had it before has given it the file's name meanwhile.
    if (same || !locked) return ::ftruncate(fd.get(), 0) == 0 ? std::move(fd) : Fd();
  }
}

struct CloseDir {
  void operator()(DIR* dir) const { ::closedir(dir); }
};

// Below this many levels a folder is first moved up into the top one: a job that nests folders
// without end can neither use up the descriptors nor the stack.
constexpr int max_depth = 128;

// A job may have taken away the write permission of the folder that holds the name.
bool unlink_opening_up(int at, const std::string& name, int flags) {
  if (::unlinkat(at, name.c_str(), flags) == 0 || errno == ENOENT) return true;
  return errno == EACCES && ::fchmod(at, 0700) == 0 && ::unlinkat(at, name.c_str(), flags) == 0;
}

Fd open_for_removal(int at, const std::string& name) {
  constexpr int flags = O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC;
  Fd fd(::openat(at, name.c_str(), flags));
  if (!fd.valid() && errno == EACCES && chmod_job_path(at, name, 0700)) {
    fd.reset(::openat(at, name.c_str(), flags));
  }
  return fd;
}

class Removal {
 public:
  Status remove(int at, const std::string& name, int depth) {
    if (unlink_opening_up(at, name, 0)) return success();
    // For a directory, Linux reports EISDIR and POSIX specifies EPERM.
    const int refusal = errno;
    if (refusal != EISDIR && refusal != EPERM) return io_error("cannot remove " + name);
    if (unlink_opening_up(at, name, AT_REMOVEDIR)) return success();
    if (errno == ENOTDIR) return io_error("cannot remove " + name, refusal);
    if (errno != ENOTEMPTY && errno != EEXIST) return io_error("cannot remove " + name);
    if (depth >= max_depth) return move_up(at, name);
    Fd folder = open_for_removal(at, name);
    if (!folder.valid()) return io_error("cannot open " + name + " to remove it");
    if (depth == 0) top_ = folder.get();
    unsigned moves_before = 0;
    do {
      moves_before = moves_;
      if (Status emptied = empty(folder, name, depth); !emptied.ok()) return emptied;
      if (unlink_opening_up(at, name, AT_REMOVEDIR)) return success();
    } while (depth == 0 && moves_ != moves_before);
    return io_error("cannot remove " + name);
  }

 private:
  Status empty(const Fd& folder, const std::string& name, int depth) {
    Result<std::vector<std::string>> names = names_in(folder.get());
    if (!names.ok()) return Error{names.error().code, name + ": " + names.error().message};
    for (const std::string& child : names.value()) {
      if (Status removed = remove(folder.get(), child, depth + 1); !removed.ok()) return removed;
    }
    return success();
  }

  // Into the tree's own top folder, so that a removal that is cut short leaves nothing elsewhere.
  Status move_up(int at, const std::string& name) {
    ::fchmod(top_, 0700);
    ::fchmod(at, 0700);
    chmod_job_path(at, name, 0700);  // its ".." changes: rename(2), EACCES
    for (;;) {
      const std::string moved = ".deep" + std::to_string(++moves_);
      if (::renameat(at, name.c_str(), top_, moved.c_str()) == 0) return success();
      const bool taken = errno == ENOTEMPTY || errno == EEXIST || errno == ENOTDIR;
      if (!taken)
        return io_error("cannot move the deeply nested directory " + name + " to remove it");
    }
  }

  int top_ = -1;
  unsigned moves_ = 0;
};

}  // namespace

std::optional<std::string> read_bytes(int fd, std::size_t max_bytes) {
  // One more than there are, to see the end. Files of /proc say that they have none.
  struct stat status;
  const bool has_size = ::fstat(fd, &status) == 0 && status.st_size > 0;
  const std::size_t room = has_size ? static_cast<std::size_t>(status.st_size) + 1 : 16384;
  std::string bytes(std::min(room, max_bytes), '\0');
  std::size_t held = 0;
  while (held < max_bytes) {
    if (held == bytes.size()) bytes.resize(std::min(2 * held, max_bytes));
    const ssize_t got = ::read(fd, bytes.data() + held, bytes.size() - held);
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) return std::nullopt;
    if (got == 0) break;
    held += static_cast<std::size_t>(got);
  }
  bytes.resize(held);
  return bytes;
}

Result<std::string> read_file_at(int at, const std::string& path, std::size_t max_bytes) {
  const Fd fd(::openat(at, path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
  if (!fd.valid()) return io_error("cannot open " + path);
  std::optional<std::string> bytes = read_bytes(fd.get(), std::max(max_bytes, max_bytes + 1));
  if (!bytes) return io_error("cannot read " + path);
  if (bytes->size() > max_bytes) {
    return Error{Code::too_large,
                 path + " is larger than the limit of " + std::to_string(max_bytes) + " bytes"};
  }
  return std::move(*bytes);
}

Status write_all(int fd, std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t put = ::write(fd, bytes.data(), bytes.size());
    if (put < 0 && errno == EINTR) continue;
    if (put < 0) return io_error("cannot write");
    bytes.remove_prefix(static_cast<std::size_t>(put));
  }
  return success();
}

Status replace_file_at(int at, const std::string& name, std::string_view bytes,
                       Durability durability) {
  const std::string part = name + ".part";
  Fd fd = take_part(at, part);
  if (!fd.valid()) return io_error("cannot create " + part);
  ::fchmod(fd.get(), 0600);  // whatever the umask says
  Status written = write_all(fd.get(), bytes);
  const bool synced = durability == Durability::none || sync_data(fd.get());
  if (!written.ok() || !synced) {
    Error error = written.ok() ? io_error("cannot sync " + name) : std::move(written).error();
    ::unlinkat(at, part.c_str(), 0);
    return Error{error.code, name + ": " + error.message};
  }
  if (::renameat(at, part.c_str(), at, name.c_str()) != 0)
    return io_error("cannot replace " + name);
  if (durability == Durability::synced && !sync_file(at)) {
    return io_error("cannot sync the parent directory of " + name);
  }
  return success();
}

Status create_file_at(int at, const std::string& name, std::string_view bytes) {
  const Result<std::uint64_t> number = drawn_number();
  if (!number.ok()) return number.error();
  const std::string draft = name + "." + hex(number.value());
  const Fd fd(
      ::openat(at, draft.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0600));
  if (!fd.valid()) return io_error("cannot create " + name);
  ::fchmod(fd.get(), 0600);  // whatever the umask says
  Status written = write_all(fd.get(), bytes);
  if (written.ok() && !sync_file(fd.get())) written = io_error("cannot sync");
  if (!written.ok()) {
    ::unlinkat(at, draft.c_str(), 0);
    return Error{written.error().code, name + ": " + written.error().message};
  }
  // A link is made or not, on NFS too; a rename would take the place of another's file.
  const bool made = ::linkat(at, draft.c_str(), at, name.c_str(), 0) == 0;
  const int why = errno;
  ::unlinkat(at, draft.c_str(), 0);
  if (!made && why == EEXIST) return Error{Code::busy, name + " already exists"};
  if (!made) return io_error("cannot create " + name, why);
  return sync_file(at) ? success()
                       : Status(io_error("cannot sync the parent directory of " + name));
}

Status make_folders(const std::string& path, mode_t mode) {
  if (make_folder(path, mode)) return success();
  const std::size_t slash = path.find_last_of('/');
  if (errno != ENOENT || slash == std::string::npos || slash == 0) {
    return io_error("cannot create directory " + path);
  }
  if (Status above = make_folders(path.substr(0, slash), mode); !above.ok()) return above;
  if (make_folder(path, mode)) return success();
  return io_error("cannot create directory " + path);
}

Result<Fd> open_folder(const std::string& path) {
  Fd fd(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!fd.valid()) return io_error("cannot open directory " + path);
  return fd;
}

Result<std::vector<FolderName>> list_folder(int folder) {
  Fd listing(::fcntl(folder, F_DUPFD_CLOEXEC, 0));
  const std::unique_ptr<DIR, CloseDir> dir(listing.valid() ? ::fdopendir(listing.get()) : nullptr);
  if (dir == nullptr) return io_error("cannot list the directory");
  (void)listing.release();
  ::rewinddir(dir.get());
  std::vector<FolderName> names;
  // At the end errno stays 0: half a list must not be taken for the whole.
  for (errno = 0; const dirent* entry = ::readdir(dir.get()); errno = 0) {
    const std::string_view name = entry->d_name;
    if (name != "." && name != "..") names.push_back({std::string(name), entry->d_type});
  }
  // One that was removed while it is read has none.
  if (errno != 0 && errno != ENOENT) return io_error("cannot list the directory");
  return names;
}

Result<std::vector<std::string>> names_in(int folder) {
  Result<std::vector<FolderName>> listed = list_folder(folder);
  if (!listed.ok()) return std::move(listed).error();
  std::vector<std::string> names;
  for (FolderName& each : listed.value()) names.push_back(std::move(each.name));
  std::sort(names.begin(), names.end());
  return names;
}

bool is_empty_private_folder(int above, const std::string& path) {
  const Fd folder(::openat(above, path.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
  struct stat status;
  if (!folder.valid() || ::fstat(folder.get(), &status) != 0) return false;
  if ((status.st_mode & 07777U) != 0700 || status.st_uid != ::geteuid()) return false;
  return has_no_entries(folder.get());
}

bool EmptyFolder::is_at(int at, const std::string& path, std::string_view only) {
  // The times of files are those of the last tick of the clock, of 10 ms at most.
  constexpr std::int64_t tick_ns = 20'000'000;
  const std::int64_t now_ns = wall_clock().since_epoch_ms * 1'000'000;
  struct stat status;
  if (::fstatat(at, path.c_str(), &status, AT_SYMLINK_NOFOLLOW) != 0) return false;
  const Seen seen{status.st_ino, ctime_ns(status)};
  if (seen == seen_) return true;
  if (only.empty()) {
    if (!is_empty_private_folder(at, path)) return false;
  } else {
    const Fd folder(::openat(at, path.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
    const std::vector<std::string> names = names_in(folder.get()).value_or({});
    if ((status.st_mode & 07777U) != 0700 || names.size() != 1 || names.front() != only)
      return false;
  }
  const bool counts_fractions = ctime(status).tv_nsec != 0;
  if (counts_fractions && now_ns - seen.second > tick_ns) seen_ = seen;
  return true;
}

Result<bool> exists_at(int at, const std::string& path) {
  if (has_entry(at, path)) return true;
  Error error = io_error("cannot access " + path);
  if (error.code == Code::not_found) return false;
  return error;
}

Status remove_tree_at(int at, const std::string& name) { return Removal().remove(at, name, 0); }

}  // namespace gpl::posix
