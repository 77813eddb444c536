#include "gpl/posix/file_system.h"

#include <dirent.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <linux/openat2.h>
#include <sys/ioctl.h>
#include <sys/statfs.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <sys/uio.h>
#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <string_view>

#include "gpl/posix/write_errors.h"
#include "posix/directory_entries.h"
#include "posix/linux/kernel_version.h"

namespace gpl::posix {
namespace {

constexpr std::array<std::uint32_t, 8> local_file_systems = {
    0xEF53,      // ext2, ext3, ext4
    0x58465342,  // xfs
    0x9123683E,  // btrfs
    0x01021994,  // tmpfs
    0x794C7630,  // overlayfs
    0xF2F52010,  // f2fs
    0x2FC12FC1,  // zfs
    0xCA451A4E,  // bcachefs
};
constexpr std::array<std::uint32_t, 11> network_file_systems = {
    NFS_SUPER_MAGIC, SMB_SUPER_MAGIC,  SMB2_SUPER_MAGIC,
    AFS_SUPER_MAGIC, CODA_SUPER_MAGIC, V9FS_MAGIC,
    0xFF534D42,  // CIFS
    0x00C36400,  // Ceph
    0x0BD00BD0,  // Lustre
    0x47504653,  // GPFS
    0x19830326,  // BeeGFS
};

FileSystemKind classify_file_system(const struct statfs& status) {
  const auto type = static_cast<std::uint32_t>(status.f_type);
  if (std::ranges::count(local_file_systems, type) != 0) return FileSystemKind::local;
  if (std::ranges::count(network_file_systems, type) != 0) return FileSystemKind::network;
  return FileSystemKind::unknown;
}

}  // namespace

bool is_cached(int file, std::uint64_t offset) {
  char byte = 0;
  const iovec buffer{&byte, 1};
  return ::preadv2(file, &buffer, 1, static_cast<off_t>(offset), RWF_NOWAIT) >= 0 ||
         errno != EAGAIN;
}

bool sync_file(int file) {
  SyncRule::check();
  return ::fsync(file) == 0;
}
bool sync_data(int file) {
  SyncRule::check();
  return ::fdatasync(file) == 0;
}
bool sync_file_system(int directory) {
  SyncRule::check();
  return ::syncfs(directory) == 0;
}

bool file_system_sync_reports_errors() {
  static const bool reports = is_kernel_at_least(5, 8);
  return reports;
}

void start_writeback(int file, std::uint64_t offset, std::uint64_t size_bytes) {
  (void)::sync_file_range(file, static_cast<off_t>(offset), static_cast<off_t>(size_bytes),
                          SYNC_FILE_RANGE_WRITE);
}

bool punch_hole(int file, std::uint64_t offset, std::uint64_t size_bytes) {
  return ::fallocate(file, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, static_cast<off_t>(offset),
                     static_cast<off_t>(size_bytes)) == 0;
}

off_t seek_data(int file, off_t offset) { return ::lseek(file, offset, SEEK_DATA); }
off_t seek_hole(int file, off_t offset) { return ::lseek(file, offset, SEEK_HOLE); }

Fd reserve_space(int directory, std::uint64_t size_bytes) {
  Fd file(::openat(directory, ".", O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600));
  if (file.valid() && ::fallocate(file.get(), 0, 0, static_cast<off_t>(size_bytes)) != 0) return {};
  return file;
}

bool exchange_paths(int from_at, const char* from, int to_at, const char* to) {
  return ::renameat2(from_at, from, to_at, to, RENAME_EXCHANGE) == 0;
}

bool rename_directory_exclusively(int from_at, const char* from, int to_at, const char* to) {
  return ::renameat2(from_at, from, to_at, to, RENAME_NOREPLACE) == 0;
}

Fd open_for_lookup(int at, const std::string& path) {
  return Fd(::openat(at, path.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
}

Fd open_directory_beneath(int root, const std::string& path) {
  open_how how = {};
  how.flags = O_RDONLY | O_DIRECTORY | O_CLOEXEC;
  how.resolve = RESOLVE_BENEATH | RESOLVE_NO_MAGICLINKS;
  return Fd(static_cast<int>(::syscall(SYS_openat2, root, path.c_str(), &how, sizeof how)));
}

// copy_in_kernel already clones where the file system can.
Fd clone_file(int, int, const std::string&) {
  errno = ENOTSUP;
  return {};
}

bool clone_range(int from, std::uint64_t from_offset, int to, std::uint64_t to_offset,
                 std::uint64_t size_bytes) {
  file_clone_range range{from, from_offset, size_bytes, to_offset};
  return ::ioctl(to, FICLONERANGE, &range) == 0;
}

bool can_clone_ranges(const std::string& directory) {
  const auto unnamed = [&] {
    return Fd(::open(directory.c_str(), O_TMPFILE | O_RDWR | O_CLOEXEC, 0600));
  };
  return ::ioctl(unnamed().get(), FICLONE, unnamed().get()) == 0;
}

ssize_t copy_in_kernel(int from, int to, off_t offset, std::size_t max_bytes) {
  off_t to_offset = offset;
  return ::copy_file_range(from, &offset, to, &to_offset, max_bytes, 0);
}

std::optional<FileSystemKind> file_system_kind(const std::string& path) {
  struct statfs status;
  if (::statfs(path.c_str(), &status) != 0) return std::nullopt;
  return classify_file_system(status);
}

bool may_fold_names(int directory) {
  struct statfs status;
  if (::fstatfs(directory, &status) != 0 || classify_file_system(status) != FileSystemKind::local)
    return true;
  long flags = 0;
  return ::ioctl(directory, FS_IOC_GETFLAGS, &flags) == 0 && (flags & FS_CASEFOLD_FL) != 0;
}

bool has_no_entries(int directory) {
  alignas(dirent64) char entries[1024];
  ssize_t got = 0;
  while ((got = ::getdents64(directory, entries, sizeof entries)) > 0) {
    for (ssize_t at = 0; at < got;) {
      const auto* entry = reinterpret_cast<const dirent64*>(entries + at);
      const std::string_view name = entry->d_name;
      if (name != "." && name != "..") return false;
      at += entry->d_reclen;
    }
  }
  return got == 0;
}

bool has_entry(int at, const std::string& path) {
  return ::faccessat(at, path.c_str(), F_OK, AT_SYMLINK_NOFOLLOW) == 0;
}

}  // namespace gpl::posix
