#include "gpl/posix/fd.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/socket.h>

#include <algorithm>

#include "gpl/posix/error.h"
#include "gpl/posix/spawn.h"

namespace gpl::posix {
namespace {

void close_range_of(unsigned first, unsigned last) {
  if (::close_range(first, last, 0) == 0) return;
  // Before Linux 5.9, or where a container's filter refuses it with whatever errno: one by one, as
  // far as descriptors can go.
  rlimit limit;
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  const rlim_t end = std::min<rlim_t>({rlim_t{last} + 1, limit.rlim_cur, rlim_t{1} << 20});
  for (rlim_t fd = first; fd < end; ++fd) ::close(static_cast<int>(fd));
}

}  // namespace

Result<Pipe> make_pipe() {
  int ends[2];
  if (::pipe2(ends, O_CLOEXEC) != 0) return io_error("cannot create a pipe");
  return Pipe{Fd(ends[0]), Fd(ends[1])};
}

ssize_t peek_pipe(int pipe, std::span<char> buffer, int capacity_bytes) {
  const Result<Pipe> copy = make_pipe();
  if (!copy.ok()) return -1;
  for (const int each : {pipe, copy.value().write.get()})
    if (::fcntl(each, F_GETPIPE_SZ) < capacity_bytes) ::fcntl(each, F_SETPIPE_SZ, capacity_bytes);
  const ssize_t count = ::tee(pipe, copy.value().write.get(), buffer.size(), SPLICE_F_NONBLOCK);
  return count > 0 ? ::read(copy.value().read.get(), buffer.data(), buffer.size()) : count;
}

Fd make_memory_file() { return Fd(::memfd_create("gpl", MFD_CLOEXEC)); }

Fd reopen(int descriptor, int flags) {
  return Fd(::open(("/proc/self/fd/" + std::to_string(descriptor)).c_str(), flags));
}

ssize_t send_without_waiting(int socket, std::string_view bytes) {
  return ::send(socket, bytes.data(), bytes.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
}

void close_descriptors_but(std::vector<int> kept) {
  std::sort(kept.begin(), kept.end());
  unsigned first = 3;
  for (const int fd : kept) {
    const auto number = static_cast<unsigned>(fd);
    if (number > first) close_range_of(first, number - 1);
    first = std::max(first, number + 1);
  }
  close_range_of(first, ~0U);
}

}  // namespace gpl::posix
