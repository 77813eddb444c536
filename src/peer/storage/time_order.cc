#include "peer/storage/time_order.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "gpl/attempt/attempt_folder.h"
#include "gpl/core/job_paths.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/file.h"

namespace gpl::peer {

Status restore_time_order(const std::string& staged, const std::string& directory,
                          const RestoredFiles& files) {
  if (files.empty()) return success();
  const auto folder = attempt::AttemptFolder::open(staged);
  // The checkpoint adds nothing to an unpacked tree.
  if (!folder.ok()) return folder.error().code == Code::not_found ? success() : folder.error();
  const auto mark = folder.value().staged();
  const auto work = mark.ok() ? posix::open_folder(folder.value().work_path()) : mark.error();
  if (!work.ok()) return work.error();
  RestoredFiles all = files;
  for (const auto& [file, mtime_ns] : files)
    for (auto path = ancestor_of(file, 1); !path.empty(); path = ancestor_of(path, 1)) {
      std::int64_t& newest_ns = all.try_emplace(std::string(path), mtime_ns).first->second;
      newest_ns = std::max(newest_ns, mtime_ns);
    }
  std::vector<std::pair<std::int64_t, std::string>> by_time;
  for (const auto& [path, mtime_ns] : all) by_time.emplace_back(mtime_ns, path);
  std::ranges::sort(by_time);
  // A ctime may advance only with a tick of the kernel, so only the newest get one each.
  constexpr std::size_t max_distinct = 500;
  constexpr int max_waits = 20;
  std::int64_t last_ctime_ns = 0;
  bool has_fine_times = true;
  for (std::size_t left = by_time.size(); const auto& [mtime_ns, path] : by_time) {
    const std::string placed = placed_path(directory, path).value_or("");
    const std::array<timespec, 2> times = {{{0, UTIME_OMIT}, posix::to_timespec(mtime_ns)}};
    const bool is_distinct = left-- <= max_distinct;
    struct stat status = {};
    // An upper layer lacks the files that the job's own tree has too.
    for (int waits = 0;
         ::utimensat(work.value().get(), placed.c_str(), times.data(), AT_SYMLINK_NOFOLLOW) == 0 &&
         ::fstatat(work.value().get(), placed.c_str(), &status, AT_SYMLINK_NOFOLLOW) == 0 &&
         is_distinct && has_fine_times && posix::ctime_ns(status) <= last_ctime_ns;
         ::usleep(1000))
      has_fine_times = ++waits < max_waits;
    last_ctime_ns = std::max(last_ctime_ns, posix::ctime_ns(status));
  }
  // The mark must be later than these changes, which are not the job's.
  if (!mark.value() || !mark.value()->tree) return success();
  return folder.value().write_staged(*mark.value()->tree, mark.value()->upper);
}

}  // namespace gpl::peer
