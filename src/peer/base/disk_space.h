#pragma once

#include <sys/statvfs.h>

#include <cstdint>
#include <string>

namespace gpl::peer {

/// The free space of a file system, and the rules for stored results that depend on it.
struct DiskSpace {
  std::uint64_t free_bytes = 0;
  std::uint64_t total_bytes = 0;  ///< 0: unknown, which never counts as short

  static DiskSpace of(const std::string& directory);
  /// Counts a shortage of inodes as the same share of bytes.
  static DiskSpace of(const struct statvfs& status);

  /// Expired files are deleted while less than a tenth is free.
  bool is_short() const { return free_bytes < total_bytes / 10; }
  /// Fetched files and second copies are deleted while less than a tenth, or 10 GiB if that is
  /// less, is free.
  bool is_under_pressure() const;
  /// A second copy is accepted only if half as much again stays free, so that it is not deleted at
  /// once.
  bool has_room_for_copy(std::uint64_t bytes) const;
  /// Running jobs need room too, so each step of a prefetch takes at most a quarter of the spare
  /// space.
  bool has_room_for_prefetch(std::uint64_t bytes) const {
    return bytes <= free_bytes && has_room_for_copy(4 * bytes);
  }
};

}  // namespace gpl::peer
