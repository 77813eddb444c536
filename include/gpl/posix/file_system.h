#pragma once

#include <sys/stat.h>
#include <sys/types.h>

#include <bit>
#include <cassert>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>

#include "gpl/posix/fd.h"

namespace gpl::posix {

// File operations that differ between systems. Each sets errno on failure. An operation that the
// back end lacks fails with ENOTSUP.

/// Makes a file or a directory survive a power loss. This includes flushing the drive's cache.
bool sync_file(int file);
/// The same, but it may omit metadata that is not needed to read the content.
bool sync_data(int file);
/// Syncs the whole file system that holds `directory`.
bool sync_file_system(int directory);

/// Returns false if reading the byte at `offset` would wait for the disk, as far as the system
/// says.
bool is_cached(int file, std::uint64_t offset);

/// Sets whether this thread may call the sync functions above, for as long as the object lives.
/// They assert that, so that an event loop cannot come to wait for a disk unnoticed.
class SyncRule {
 public:
  enum class Syncs { allowed, forbidden };
  explicit SyncRule(Syncs syncs) : before_(std::exchange(current, syncs)) {}
  ~SyncRule() { current = before_; }
  SyncRule(const SyncRule&) = delete;
  SyncRule& operator=(const SyncRule&) = delete;

  static void check() { assert(current == Syncs::allowed && "an event loop must not sync"); }

 private:
  static inline thread_local Syncs current = Syncs::allowed;
  Syncs before_;
};
/// A hint that the range will be synced soon. A size of 0 extends to the end of the file.
void start_writeback(int file, std::uint64_t offset = 0, std::uint64_t size_bytes = 0);

/// Frees the blocks in a range and keeps the file's size. Partial blocks may keep their content.
bool punch_hole(int file, std::uint64_t offset, std::uint64_t size_bytes);
/// lseek(2) with SEEK_DATA and SEEK_HOLE. A hole may be reported as data.
off_t seek_data(int file, off_t offset);
off_t seek_hole(int file, off_t offset);
/// Occupies space on the file system of `directory` until the result is closed.
Fd reserve_space(int directory, std::uint64_t size_bytes);

/// Swaps two existing paths. The portable back end is not atomic.
bool exchange_paths(int from_at, const char* from, int to_at, const char* to);
/// Renames a directory. Fails with EEXIST if anything exists at `to`.
bool rename_directory_exclusively(int from_at, const char* from, int to_at, const char* to);

/// Opens a directory only as the base of *at() calls.
Fd open_for_lookup(int at, const std::string& path);
/// Opens a directory. Fails with EXDEV if `path` leads out of `root`, also through a symbolic link.
/// Fails with ENOSYS before Linux 5.6.
Fd open_directory_beneath(int root, const std::string& path);

/// Creates `path`, which must not exist, as a copy-on-write clone of `from`. Opens it for reading.
Fd clone_file(int from, int at, const std::string& path);
/// Makes a range of `to` share the blocks of a range of `from`.
bool clone_range(int from, std::uint64_t from_offset, int to, std::uint64_t to_offset,
                 std::uint64_t size_bytes);
bool can_clone_ranges(const std::string& directory);
/// Copies a range to the same offset of `to`. Returns the number of bytes copied, or -1.
ssize_t copy_in_kernel(int from, int to, off_t offset, std::size_t max_bytes);

/// Takes an open file description lock (POSIX.1-2024) without waiting. Unlike flock(2), it needs
/// write access. It ends when the last descriptor of the open file is closed.
bool try_write_lock(int file);
/// Whether another open file has that lock. True if it cannot be determined.
bool is_write_locked(int file);

/// The device of a file. dev_t is signed on macOS.
inline std::uint64_t device_of(const struct stat& status) {
  return std::bit_cast<std::make_unsigned_t<dev_t>>(status.st_dev);
}

enum class FileSystemKind { local, network, unknown };
/// Returns nothing if `path` cannot be accessed.
std::optional<FileSystemKind> file_system_kind(const std::string& path);
/// False if `directory` is known to distinguish names by case and by Unicode normalization.
bool may_fold_names(int directory);

}  // namespace gpl::posix
