#include "peer/base/disk_reserve.h"

#include <sys/statvfs.h>

#include <algorithm>
#include <utility>

#include "gpl/core/text.h"
#include "gpl/posix/clock.h"

namespace gpl::peer {
namespace {

constexpr std::uint64_t least_reserve_bytes = std::uint64_t{512} * 1024;
constexpr std::uint64_t most_reserve_bytes = std::uint64_t{64} * 1024 * 1024;

/// Thousands may ask in a second.
constexpr Duration look_at_disk_every = milliseconds(10);

}  // namespace

DiskReserve::DiskReserve(std::string folder) : folder_(std::move(folder)) {
  struct statvfs status;
  if (::statvfs(folder_.c_str(), &status) == 0) total_bytes_ = status.f_blocks * status.f_frsize;
  reserve_bytes_ = std::clamp(total_bytes_ / 20, least_reserve_bytes, most_reserve_bytes);
}

std::optional<Error> DiskReserve::shortage() {
  const Instant now = posix::awake_clock();
  if (now - looked_at_ >= look_at_disk_every) {
    looked_at_ = now;
    shortage_ = look();
  }
  return shortage_;
}

void DiskReserve::set_advice(std::string advice) {
  advice_ = ". " + std::move(advice);
  shortage_ = look();
}

std::optional<Error> DiskReserve::look() const {
  struct statvfs status;
  if (total_bytes_ == 0 || ::statvfs(folder_.c_str(), &status) != 0) return std::nullopt;
  const std::uint64_t free_bytes = status.f_bavail * status.f_frsize;
  if (free_bytes >= reserve_bytes_) return std::nullopt;
  return Error{Code::io,
               "the disk that holds " + folder_ + " is full (" + format_file_size(free_bytes) +
                   " free, and " + format_file_size(reserve_bytes_) +
                   " is reserved for running jobs). Free some space and submit again" + advice_};
}

std::optional<Error> DiskReserve::lacks_room(std::uint64_t bytes) const {
  struct statvfs status;
  if (total_bytes_ == 0 || ::statvfs(folder_.c_str(), &status) != 0) return std::nullopt;
  const std::uint64_t free_bytes = status.f_bavail * status.f_frsize;
  if (free_bytes >= reserve_bytes_ + bytes) return std::nullopt;
  return Error{Code::io, "the disk that holds " + folder_ + " does not have enough space for " +
                             format_file_size(bytes) + " (" + format_file_size(free_bytes) +
                             " free). Free some space there" + advice_};
}

std::uint64_t DiskReserve::usable_bytes() const {
  struct statvfs status = {};
  if (total_bytes_ == 0 || ::statvfs(folder_.c_str(), &status) != 0) return 0;
  return std::max<std::uint64_t>(status.f_bavail * status.f_frsize, reserve_bytes_) -
         reserve_bytes_;
}

}  // namespace gpl::peer
