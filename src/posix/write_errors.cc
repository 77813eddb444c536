#include "gpl/posix/write_errors.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <cerrno>
#include <utility>
#include <vector>

#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/file_system.h"

namespace gpl::posix {
namespace {

/// Sets errno on failure. Opening a device could have effects.
Fd open_for_check(int at, const std::string& path, struct stat& status) {
  constexpr int flags = O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY;
  if (::fstatat(at, path.c_str(), &status, AT_SYMLINK_NOFOLLOW) != 0) return Fd();
  errno = EINVAL;
  if (!S_ISREG(status.st_mode) && !S_ISDIR(status.st_mode)) return Fd();
  Fd file(::openat(at, path.c_str(), O_RDONLY | flags));
  if (!file.valid() && errno == EACCES && S_ISREG(status.st_mode))
    file.reset(::openat(at, path.c_str(), O_WRONLY | flags));
  return file;
}

bool means_nothing_to_check(int error) {
  return error == ENOENT || error == ENOTDIR || error == ELOOP || error == EACCES ||
         error == ENAMETOOLONG || error == EINVAL || error == ENOTSUP || error == ENOSYS;
}

}  // namespace

Status check_written(int at, const std::string& path, SyncDepth depth) {
  if (file_system_sync_reports_errors()) return success();
  for (std::vector<std::string> pending{path}; !pending.empty();) {
    const std::string next = std::move(pending.back());
    pending.pop_back();
    struct stat status = {};
    const Fd file = open_for_check(at, next, status);
    if ((!file.valid() || !sync_file(file.get())) && !means_nothing_to_check(errno))
      return io_error("cannot sync " + next + " to disk");
    if (!file.valid() || depth == SyncDepth::path || !S_ISDIR(status.st_mode)) continue;
    const Result<std::vector<std::string>> names = names_in(file.get());
    if (!names.ok()) return names.error();
    for (const std::string& name : names.value()) pending.push_back(joined({next, name}, "/"));
  }
  return success();
}

}  // namespace gpl::posix
