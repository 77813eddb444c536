#include "gpl/posix/fd.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>

#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/spawn.h"
#include "posix/portable/fork_lock.h"

namespace gpl::posix {

Result<Pipe> make_pipe() {
  const auto lock = lock_out_forks();
  int ends[2];
  if (::pipe(ends) != 0) return io_error("cannot create a pipe");
  for (const int end : ends) ::fcntl(end, F_SETFD, FD_CLOEXEC);
  return Pipe{Fd(ends[0]), Fd(ends[1])};
}

ssize_t peek_pipe(int, std::span<char>, int) {
  errno = ENOSYS;
  return -1;
}

Fd make_memory_file() {
  const char* configured = std::getenv("TMPDIR");  // may be on a network
  for (const char* directory : {"/tmp", configured, "/var/tmp"}) {
    if (directory == nullptr || *directory != '/') continue;
    std::string path = std::string(directory) + "/.gpl-XXXXXX";
    const auto lock = lock_out_forks();
    Fd file(::mkstemp(path.data()));
    if (!file.valid()) continue;
    ::unlink(path.c_str());
    ::fcntl(file.get(), F_SETFD, FD_CLOEXEC);
    return file;
  }
  return {};
}

Fd reopen(int descriptor, int flags) {
  std::array<char, 256> name = {};
  if (::ttyname_r(descriptor, name.data(), name.size()) != 0) return {};
  // Opening the multiplexer would create another terminal.
  if (std::string_view(name.data()).ends_with("ptmx")) return {};
  return Fd(::open(name.data(), flags));
}

/// macOS ignores MSG_DONTWAIT here. A writable socket has room for its low-water mark.
ssize_t send_without_waiting(int socket, std::string_view bytes) {
  constexpr std::size_t low_water_bytes = 1024;
  if (pollfd ready{socket, POLLOUT, 0}; ::poll(&ready, 1, 0) > 0)
    return ::send(socket, bytes.data(), std::min(bytes.size(), low_water_bytes), MSG_NOSIGNAL);
  errno = EAGAIN;
  return -1;
}

void close_descriptors_but(std::vector<int> kept) {
  std::ranges::sort(kept);
  // Trying every possible number is slow. /dev/fd gives the highest one, if its list is complete.
  constexpr long max_tried = 1 << 20;
  const long limit = ::sysconf(_SC_OPEN_MAX);
  long end = limit < 0 ? max_tried : std::min(limit, max_tried);
  if (const Result<Fd> directory = open_folder("/dev/fd"); directory.ok()) {
    int highest = -1;
    for (const FolderName& entry : list_folder(directory.value().get()).value_or({}))
      highest = std::max(highest, number_in<int>(entry.name).value_or(-1));
    if (highest >= directory.value().get()) end = highest + 1;
  }
  for (int descriptor = 3; descriptor < end; ++descriptor)
    if (!std::ranges::binary_search(kept, descriptor)) ::close(descriptor);
}

}  // namespace gpl::posix
