#include "gpl/posix/file_holders.h"

#include <fcntl.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <climits>
#include <csignal>
#include <cstdint>
#include <string_view>

#include "gpl/posix/descendants.h"
#include "gpl/posix/file.h"
#include "gpl/posix/job_files.h"
#include "posix/child_process.h"
#include "posix/linux/procfs.h"

namespace gpl::posix {

std::vector<pid_t> descendants_holding(int at, const std::string& path, pid_t root) {
  struct stat wanted = {};
  if (::fstatat(at, path.c_str(), &wanted, AT_SYMLINK_NOFOLLOW) != 0) return {};
  std::vector<pid_t> holders = descendants(false, root);
  std::erase_if(holders, [&](pid_t process) {
    const Result<Fd> table = open_folder(proc_path(process, "fd"));
    // The name is compared first, because stat on another file may wait for a hung mount.
    const auto is_wanted = [&](const std::string& name) {
      std::array<char, PATH_MAX> target{};
      const ssize_t size =
          ::readlinkat(table.value().get(), name.c_str(), target.data(), target.size());
      struct stat found = {};
      return size > 0 &&
             std::string_view(target.data(), static_cast<std::size_t>(size)).ends_with(path) &&
             ::fstatat(table.value().get(), name.c_str(), &found, 0) == 0 &&
             found.st_dev == wanted.st_dev && found.st_ino == wanted.st_ino;
    };
    return !table.ok() ||
           std::ranges::none_of(names_in(table.value().get()).value_or({}), is_wanted);
  });
  return holders;
}

/// The kernel refuses a read lease on a file that has a writer. If one opens the file during the
/// lease, it waits for the descriptor to close, and this process gets a signal that is ignored.
std::optional<bool> is_open_for_writing(int at, const std::string& path) {
  const Fd file = open_job_path(at, path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
  if (!file.valid() || ::fcntl(file.get(), F_SETSIG, SIGURG) != 0) return std::nullopt;
  if (::fcntl(file.get(), F_SETLEASE, F_RDLCK) != 0)
    return errno == EAGAIN ? std::optional(true) : std::nullopt;
  // Closing is not enough while a child that another thread has forked holds the descriptor.
  ::fcntl(file.get(), F_SETLEASE, F_UNLCK);
  return false;
}

Fd watch_exit(pid_t process) { return open_exit_descriptor(process); }

std::optional<bool> has_died_of_signal(int exit_descriptor) {
  // The first version of struct pidfd_info, which the headers of Debian 12 lack.
  struct PidfdInfo {
    std::uint64_t mask;
    std::uint64_t cgroup;
    std::array<std::uint32_t, 11> ids;
    std::int32_t wait_status;
  };
  constexpr std::uint64_t exit_field = 1U << 3U;
  PidfdInfo info{exit_field, 0, {}, 0};
  if (::ioctl(exit_descriptor, _IOWR(0xFF, 11, PidfdInfo), &info) != 0 ||
      (info.mask & exit_field) == 0)
    return std::nullopt;
  return WIFSIGNALED(info.wait_status);
}

}  // namespace gpl::posix
