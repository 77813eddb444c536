#include "gpl/posix/file_system.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>

#include "gpl/core/text.h"
#include "gpl/posix/random.h"
#include "gpl/posix/write_errors.h"
#include "posix/portable/preallocate.h"

namespace gpl::posix {

bool is_cached(int, std::uint64_t) { return true; }

bool sync_file(int file) {
  SyncRule::check();
  return ::fsync(file) == 0;
}
bool sync_data(int file) {
  SyncRule::check();
  return ::fdatasync(file) == 0;
}

// POSIX allows sync to return before the writes are complete. Linux waits for them. A system that
// does not wait needs its own implementation, as macOS has.
bool sync_file_system(int directory) {
  SyncRule::check();
  ::sync();
  return sync_file(directory);
}

bool file_system_sync_reports_errors() { return false; }

bool punch_hole(int, std::uint64_t, std::uint64_t) {
  errno = ENOTSUP;
  return false;
}

off_t seek_data(int file, off_t offset) { return ::lseek(file, offset, SEEK_DATA); }
off_t seek_hole(int file, off_t offset) { return ::lseek(file, offset, SEEK_HOLE); }

bool preallocate(int file, std::uint64_t size_bytes) {
  errno = ::posix_fallocate(file, 0, static_cast<off_t>(size_bytes));
  return errno == 0;
}

bool exchange_paths(int from_at, const char* from, int to_at, const char* to) {
  const std::string aside = std::string(to) + "." + hex(some_number());
  if (::renameat(to_at, to, to_at, aside.c_str()) != 0) return false;
  const bool has_moved = ::renameat(from_at, from, to_at, to) == 0;
  if (has_moved && ::renameat(to_at, aside.c_str(), from_at, from) == 0) return true;
  const int error = errno;
  if (!has_moved || ::renameat(to_at, to, from_at, from) == 0)
    ::renameat(to_at, aside.c_str(), to_at, to);
  errno = error;
  return false;
}

bool rename_directory_exclusively(int from_at, const char* from, int to_at, const char* to) {
  // The empty directory claims the name, and the rename replaces it.
  if (::mkdirat(to_at, to, 0700) != 0) return false;
  if (::renameat(from_at, from, to_at, to) == 0) return true;
  const int error = errno;
  ::unlinkat(to_at, to, AT_REMOVEDIR);
  errno = error;
  return false;
}

Fd clone_file(int, int, const std::string&) {
  errno = ENOTSUP;
  return {};
}

std::optional<FileSystemKind> file_system_kind(const std::string& path) {
  if (::access(path.c_str(), F_OK) != 0) return std::nullopt;
  return FileSystemKind::unknown;
}

}  // namespace gpl::posix
