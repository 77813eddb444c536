#include "attempt/keeper/spare_room.h"

#include <sys/statvfs.h>

#include <algorithm>
#include <utility>
#include "gpl/posix/file_system.h"

namespace gpl::attempt {

void SpareRoom::look(Moment now, bool is_idle) {
  constexpr std::uint64_t mib = std::uint64_t{1} << 20U;
  constexpr std::uint64_t next_to_nothing_bytes = mib / 16;
  struct statvfs disk;
  const bool has_ended = !std::exchange(was_idle_, is_idle) && is_idle;
  if ((now < look_at_ && !(has_ended && last_.valid())) || ::fstatvfs(folder_, &disk) != 0) return;
  look_at_ = now + milliseconds(5);
  const std::uint64_t free_bytes = disk.f_bavail * disk.f_frsize;
  const std::uint64_t spare_bytes =
      std::min<std::uint64_t>(disk.f_blocks * disk.f_frsize / 32, 32 * mib);
  if (free_bytes < next_to_nothing_bytes && is_idle) give_last();
  if (free_bytes < next_to_nothing_bytes) return file_.reset();
  if (!last_.valid() && free_bytes > 4 * mib) hold(last_, mib / 2, now);
  if (!is_held() && spare_bytes >= 4 * mib && free_bytes >= 4 * spare_bytes)
    hold(file_, spare_bytes, now);
}

void SpareRoom::hold(posix::Fd& file, std::uint64_t bytes, Moment now) {
  file = posix::reserve_space(folder_, bytes);
  if (file.valid()) return;
  look_at_ = now + seconds(600);  // this file system has no such files
}

}  // namespace gpl::attempt
