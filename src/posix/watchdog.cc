#include "gpl/posix/watchdog.h"

#include <sys/wait.h>

#include <cerrno>
#include <csignal>

#include "posix/child_process.h"

namespace gpl::posix {

void Watchdog::start() { pid_ = start_watchdog(pipe_); }

void Watchdog::dismiss() {
  // If it was killed, the caller may have reaped it along with its other children.
  if (pid_ > 0 && ::waitpid(pid_, nullptr, WNOHANG) == 0) {
    ::kill(pid_, SIGKILL);
    while (::waitpid(pid_, nullptr, 0) < 0 && errno == EINTR) {
    }
  }
  pid_ = -1;
  pipe_ = {};
}

}  // namespace gpl::posix
