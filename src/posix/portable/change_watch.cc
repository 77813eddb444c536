#include "gpl/posix/change_watch.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <map>

#include "gpl/posix/clock.h"
#include "gpl/posix/file.h"

// POSIX cannot watch files, and kqueue needs a descriptor for each watched file.
namespace gpl::posix {
namespace {

/// This keeps a check within a few milliseconds.
constexpr std::size_t max_stamped_paths = 2'000;

/// Every change to a file sets its ctime, except on file systems that have none, such as FAT.
struct ChangeStamp {
  dev_t device = 0;
  ino_t inode = 0;
  std::int64_t ctime_ns = 0;
  std::int64_t mtime_ns = 0;
  off_t size_bytes = 0;
  bool is_directory = false;
  friend bool operator==(const ChangeStamp&, const ChangeStamp&) = default;
};

std::optional<ChangeStamp> read_change_stamp(int directory, const std::string& path) {
  struct stat status;
  if (::fstatat(directory, path.c_str(), &status, AT_SYMLINK_NOFOLLOW) != 0) return std::nullopt;
  return ChangeStamp{status.st_dev,    status.st_ino,  ctime_ns(status),
                     mtime_ns(status), status.st_size, S_ISDIR(status.st_mode)};
}

/// Returns true if another change could get the same time. Some file systems count in 2 s steps.
bool is_recent_stamp(const ChangeStamp& stamp) {
  const std::int64_t resolution_ms = stamp.ctime_ns % 1'000'000'000 == 0 ? 2100 : 50;
  return wall_clock().since_epoch_ms - stamp.ctime_ns / 1'000'000 < resolution_ms;
}

}  // namespace

struct ChangeWatch::State {
  std::map<std::pair<int, std::string>, ChangeStamp> stamps;
  bool is_uncertain = false;

  bool record(int directory, const std::string& path, const ChangeStamp& stamp) {
    stamps.try_emplace({directory, path}, stamp);
    is_uncertain = is_uncertain || is_recent_stamp(stamp);
    errno = ENOSPC;
    return stamps.size() <= max_stamped_paths;
  }
};

bool ChangeWatch::uses_kernel_events() { return false; }

std::optional<ChangeWatch> ChangeWatch::create() { return ChangeWatch(std::make_shared<State>()); }

bool ChangeWatch::add(const std::string& path) { return add_at(AT_FDCWD, path); }

bool ChangeWatch::add_at(int directory, const std::string& path) {
  const std::optional<ChangeStamp> stamp = read_change_stamp(directory, path);
  if (!stamp || !state_->record(directory, path, *stamp)) return false;
  if (!stamp->is_directory) return true;
  // Writing to a file does not change the time of its directory.
  const Fd opened(::openat(directory, path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!opened.valid()) return false;
  const Result<std::vector<FolderName>> entries = list_folder(opened.get());
  errno = EIO;
  return entries.ok() && std::ranges::all_of(entries.value(), [&](const FolderName& entry) {
           const std::optional<ChangeStamp> file = read_change_stamp(opened.get(), entry.name);
           return !file || file->is_directory ||
                  state_->record(directory, path + "/" + entry.name, *file);
         });
}

bool ChangeWatch::has_changed() const {
  return state_->is_uncertain || std::ranges::any_of(state_->stamps, [](const auto& each) {
           return read_change_stamp(each.first.first, each.first.second) != each.second;
         });
}

void ChangeWatch::reset() { *state_ = {}; }

}  // namespace gpl::posix
