#include "gang/slurm/input_copies.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/select.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <deque>
#include <memory>
#include <string>
#include <system_error>
#include <thread>
#include <utility>

#include "gpl/posix/crash_report.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/machine_info.h"

namespace gpl::gang {
namespace {

/// A reader's pipe, and the input that has not been written to it yet.
struct InputBacklog {
  posix::Fd pipe;
  std::deque<std::shared_ptr<const std::string>> blocks = {};
  std::size_t offset = 0;  ///< in the first block
  std::size_t size_bytes = 0;

  void write_some() {
    if (blocks.empty()) return;
    const std::string& block = *blocks.front();
    const ssize_t written = ::write(pipe.get(), block.data() + offset, block.size() - offset);
    if (written < 0 && errno != EAGAIN) pipe.reset();
    if (written < 0) return;
    offset += static_cast<std::size_t>(written);
    size_bytes -= static_cast<std::size_t>(written);
    if (offset < block.size()) return;
    blocks.pop_front();
    offset = 0;
  }
};

/// Returns false at the end of the input.
bool read_input_block(std::vector<InputBacklog>& backlogs) {
  char buffer[65536];
  const ssize_t got = ::read(STDIN_FILENO, buffer, sizeof buffer);
  if (got <= 0) return got < 0 && errno == EAGAIN;
  const auto block = std::make_shared<const std::string>(buffer, static_cast<std::size_t>(got));
  for (InputBacklog& backlog : backlogs) {
    backlog.blocks.push_back(block);
    backlog.size_bytes += block->size();
  }
  return true;
}

/// On macOS, select reports the end of a named pipe, but poll does not.
bool is_input_readable() {
  fd_set input = {};
  FD_SET(STDIN_FILENO, &input);
  timeval no_wait = {};
  return ::select(STDIN_FILENO + 1, &input, nullptr, nullptr, &no_wait) > 0;
}

/// Follows the fastest reader, because the others often wait for it without reading.
void distribute_input(std::vector<InputBacklog> backlogs) {
  constexpr std::size_t max_backlog_bytes = std::size_t{256} << 20U;
  const sigset_t all = posix::blockable_signals();
  ::pthread_sigmask(SIG_SETMASK, &all, nullptr);
  for (bool is_open = true; !backlogs.empty();) {
    const auto [least, most] = std::ranges::minmax_element(backlogs, {}, &InputBacklog::size_bytes);
    const bool reads = is_open && least->size_bytes == 0 && most->size_bytes < max_backlog_bytes;
    std::vector<pollfd> events = {{reads ? STDIN_FILENO : -1, POLLIN, 0}};
    for (const InputBacklog& backlog : backlogs)
      if (backlog.size_bytes > 0) events.push_back({backlog.pipe.get(), POLLOUT, 0});
    ::poll(events.data(), static_cast<unsigned>(events.size()), posix::is_macos() ? 200 : -1);
    if (events.front().revents != 0 || (reads && is_input_readable()))
      is_open = read_input_block(backlogs);
    for (InputBacklog& backlog : backlogs) backlog.write_some();
    std::erase_if(backlogs, [&](const InputBacklog& backlog) {
      return !backlog.pipe.valid() || (!is_open && backlog.size_bytes == 0);
    });
  }
}

}  // namespace

Result<std::vector<posix::Fd>> copy_standard_input(std::size_t count) {
  std::vector<posix::Fd> copies;
  struct stat status = {};
  if (::fstat(STDIN_FILENO, &status) != 0 || S_ISCHR(status.st_mode)) return copies;
  std::vector<InputBacklog> backlogs;
  while (copies.size() < count) {
    // Unlike dup, reopening gives each copy its own offset.
    posix::Fd file =
        S_ISREG(status.st_mode) ? posix::reopen(STDIN_FILENO, O_RDONLY | O_CLOEXEC) : posix::Fd();
    if (file.valid() && ::lseek(file.get(), ::lseek(STDIN_FILENO, 0, SEEK_CUR), SEEK_SET) >= 0) {
      copies.push_back(std::move(file));
      continue;
    }
    Result<posix::Pipe> pipe = posix::make_pipe();
    if (!pipe.ok()) return pipe.error();
    ::fcntl(pipe.value().write.get(), F_SETFL, O_NONBLOCK);
    copies.push_back(std::move(pipe.value().read));
    backlogs.push_back({std::move(pipe.value().write)});
  }
  try {
    if (!backlogs.empty()) std::thread(distribute_input, std::move(backlogs)).detach();
  } catch (const std::system_error& error) {
    return posix::io_error("cannot copy standard input", error.code().value());
  }
  return copies;
}

std::optional<std::string> short_standard_input() {
  constexpr off_t max_bytes = 16384;  // Any pipe holds this much.
  constexpr int writer_timeout_ms = 1000;
  struct stat status = {};
  if (::fstat(STDIN_FILENO, &status) != 0 || S_ISCHR(status.st_mode)) return "";
  const bool is_file = S_ISREG(status.st_mode);
  const off_t offset = ::lseek(STDIN_FILENO, 0, SEEK_CUR);
  int buffered = 0;
  if (pollfd hangup{STDIN_FILENO, POLLHUP, 0};
      !is_file && (::poll(&hangup, 1, writer_timeout_ms) != 1 ||
                   ::ioctl(STDIN_FILENO, FIONREAD, &buffered) != 0))
    return std::nullopt;
  const off_t size = is_file ? status.st_size - offset : buffered;
  const Result<posix::Pipe> copy = posix::make_pipe();
  if (size > max_bytes || !copy.ok()) return std::nullopt;
  std::optional<std::string> text = posix::read_bytes(STDIN_FILENO, max_bytes);
  if (is_file) {
    ::lseek(STDIN_FILENO, offset, SEEK_SET);
  } else if (text) {
    ::fcntl(copy.value().read.get(), F_SETFL, 0);
    if (posix::write_all(copy.value().write.get(), *text).ok())
      ::dup2(copy.value().read.get(), STDIN_FILENO);
  }
  return text && text->find('\0') == std::string::npos ? text : std::nullopt;
}

}  // namespace gpl::gang
