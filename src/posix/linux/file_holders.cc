#include "gpl/posix/file_holders.h"

#include <fcntl.h>

#include <cerrno>
#include <csignal>

#include "gpl/posix/fd.h"
#include "gpl/posix/job_files.h"

namespace gpl::posix {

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

}  // namespace gpl::posix
