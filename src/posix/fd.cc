#include "gpl/posix/fd.h"

#include <fcntl.h>
#include <sys/ioctl.h>

namespace gpl::posix {

std::size_t unread_bytes(int descriptor) {
  int count = 0;
  return ::ioctl(descriptor, FIONREAD, &count) == 0 ? static_cast<std::size_t>(count) : 0;
}

unsigned open_missing_stdio() {
  unsigned closed = 0;
  for (int fd = 0; fd <= 2; ++fd) {
    if (::fcntl(fd, F_GETFD) != -1) continue;
    closed |= 1U << fd;
    // The lowest free number is this one: those below are open by now.
    (void)::open("/dev/null", fd == 0 ? O_RDONLY : O_WRONLY);
  }
  return closed;
}

}  // namespace gpl::posix
