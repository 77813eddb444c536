#include "peer/base/disk_space.h"

#include <algorithm>

namespace gpl::peer {
namespace {

std::uint64_t pressure_bytes(const DiskSpace& space) {
  return std::min(space.total_bytes / 10, std::uint64_t{10} << 30U);
}

}  // namespace

DiskSpace DiskSpace::of(const std::string& directory) {
  struct statvfs status = {};
  return ::statvfs(directory.c_str(), &status) == 0 ? of(status) : DiskSpace{};
}

DiskSpace DiskSpace::of(const struct statvfs& status) {
  DiskSpace space{status.f_bavail * status.f_frsize, status.f_blocks * status.f_frsize};
  // Copies of short logs use up inodes long before bytes.
  if (status.f_files > 0 && status.f_favail < status.f_files / 2)
    space.free_bytes =
        std::min(space.free_bytes, space.total_bytes / status.f_files * status.f_favail);
  return space;
}

bool DiskSpace::is_under_pressure() const { return free_bytes < pressure_bytes(*this); }

bool DiskSpace::has_room_for_copy(std::uint64_t bytes) const {
  return total_bytes == 0 || free_bytes >= bytes + pressure_bytes(*this) / 2 * 3;
}

}  // namespace gpl::peer
