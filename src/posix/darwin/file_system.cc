#include "gpl/posix/file_system.h"

#include <fcntl.h>
#include <sys/clonefile.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>

#include "gpl/posix/write_errors.h"
#include "posix/portable/preallocate.h"

namespace gpl::posix {

// fsync(2) leaves the data in the drive's cache. It is used only where the file system lacks
// F_FULLFSYNC, because it could hide an I/O error.
bool is_cached(int, std::uint64_t) { return true; }

bool sync_file(int file) {
  SyncRule::check();
  if (::fcntl(file, F_FULLFSYNC) != -1) return true;
  const bool is_unsupported =
      errno == ENOTSUP || errno == EOPNOTSUPP || errno == ENOTTY || errno == EINVAL;
  return is_unsupported && ::fsync(file) == 0;
}

bool sync_data(int file) {
  SyncRule::check();
  return sync_file(file);
}

bool sync_file_system(int directory) {
  SyncRule::check();
  const int error = ::fsync_volume_np(directory, SYNC_VOLUME_FULLSYNC | SYNC_VOLUME_WAIT);
  if (error > 0) errno = error;
  return error == 0;
}

bool file_system_sync_reports_errors() { return true; }

// fcntl(2): a hole must be aligned to the file system's blocks.
bool punch_hole(int file, std::uint64_t offset, std::uint64_t size_bytes) {
  struct statfs status;
  if (::fstatfs(file, &status) != 0) return false;
  const std::uint64_t block = status.f_bsize;
  const auto start = static_cast<off_t>((offset + block - 1) / block * block);
  const auto end = static_cast<off_t>((offset + size_bytes) / block * block);
  fpunchhole_t hole = {0, 0, start, end - start};
  return start >= end || ::fcntl(file, F_PUNCHHOLE, &hole) != -1;
}

// APFS has been seen to report recently written data as a hole (GNU coreutils bug 61386).
off_t seek_data(int file, off_t offset) { return ::lseek(file, offset, SEEK_SET); }
off_t seek_hole(int file, off_t) { return ::lseek(file, 0, SEEK_END); }

bool preallocate(int file, std::uint64_t size_bytes) {
  fstore_t request = {F_ALLOCATEALL, F_PEOFPOSMODE, 0, static_cast<off_t>(size_bytes), 0};
  return ::fcntl(file, F_PREALLOCATE, &request) != -1;
}

bool exchange_paths(int from_at, const char* from, int to_at, const char* to) {
  return ::renameatx_np(from_at, from, to_at, to, RENAME_SWAP) == 0;
}

bool rename_directory_exclusively(int from_at, const char* from, int to_at, const char* to) {
  return ::renameatx_np(from_at, from, to_at, to, RENAME_EXCL) == 0;
}

Fd clone_file(int from, int at, const std::string& path) {
  struct stat status;
  if (::fstat(from, &status) != 0) return {};
  // A clone inherits these flags, and could then not be removed.
  if ((status.st_flags & (UF_IMMUTABLE | UF_APPEND | SF_SETTABLE)) != 0) {
    errno = ENOTSUP;
    return {};
  }
  if (::fclonefileat(from, at, path.c_str(), CLONE_NOFOLLOW | CLONE_NOOWNERCOPY) != 0) return {};
  Fd clone(::openat(at, path.c_str(), O_RDONLY | O_NOFOLLOW | O_CLOEXEC));
  if (!clone.valid()) ::unlinkat(at, path.c_str(), 0);
  return clone;
}

std::optional<FileSystemKind> file_system_kind(const std::string& path) {
  struct statfs status;
  if (::statfs(path.c_str(), &status) != 0) return std::nullopt;
  return (status.f_flags & MNT_LOCAL) != 0 ? FileSystemKind::local : FileSystemKind::network;
}

}  // namespace gpl::posix
