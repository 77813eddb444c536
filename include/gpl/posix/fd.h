#pragma once

#include <unistd.h>

#include <span>
#include <string_view>
#include <utility>

#include "gpl/core/result.h"

namespace gpl::posix {

/// Owns a file descriptor and closes it. -1 stands for none.
class Fd {
 public:
  Fd() = default;
  explicit Fd(int fd) : fd_(fd) {}
  Fd(Fd&& other) noexcept : fd_(other.release()) {}
  Fd& operator=(Fd&& other) noexcept {
    if (this != &other) reset(other.release());
    return *this;
  }
  ~Fd() { reset(); }

  int get() const { return fd_; }
  bool valid() const { return fd_ >= 0; }
  int release() { return std::exchange(fd_, -1); }
  void reset(int fd = -1) {
    if (fd_ >= 0) ::close(fd_);
    fd_ = fd;
  }

 private:
  int fd_ = -1;
};

struct Pipe {
  Fd read;
  Fd write;
};

/// A pipe whose ends are closed on exec.
Result<Pipe> make_pipe();

/// The number of bytes that wait in a pipe or socket.
std::size_t unread_bytes(int descriptor);

/// Like a non-blocking read(2), but leaves the bytes in the pipe. Tries to enlarge the pipe to
/// `capacity_bytes`. Fails with ENOSYS outside Linux.
ssize_t peek_pipe(int pipe, std::span<char> buffer, int capacity_bytes);

/// An empty file without a name: in memory on Linux, and in the temporary directory elsewhere. It
/// is closed on exec. Invalid on failure, with errno set.
Fd make_memory_file();

/// Opens the file of `descriptor` again, with its own offset and flags. Invalid if the system does
/// not allow it. Outside Linux it works only for terminals.
Fd reopen(int descriptor, int flags);

/// send(2) for a socket that may be in blocking mode. Fails with EAGAIN instead of waiting.
ssize_t send_without_waiting(int socket, std::string_view bytes);

/// Opens /dev/null on each of 0, 1 and 2 that is closed, so that no file opened later takes its
/// number. Returns a bit mask of those that were closed (bit N for descriptor N).
unsigned open_missing_stdio();

}  // namespace gpl::posix
