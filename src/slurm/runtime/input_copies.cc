#include "slurm/runtime/input_copies.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/select.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <deque>
#include <memory>
#include <string>
#include <system_error>
#include <thread>
#include <utility>

#include "gpl/gang/report_line.h"
#include "gpl/posix/crash_report.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/machine_info.h"
#include "gpl/posix/process_info.h"
#include "slurm/runtime/output_files.h"

namespace gpl::slurm {
namespace {

/// A reader's pipe, and the input that has not been written to it yet.
struct InputBacklog {
  posix::Fd pipe;
  bool is_remote = false;
  std::deque<std::shared_ptr<const std::string>> blocks = {};
  std::size_t offset = 0;  ///< in the first block
  std::size_t size_bytes = 0;
  std::chrono::steady_clock::time_point last_write = std::chrono::steady_clock::now();
  bool is_cut_off = false;  ///< only the first block is left

  /// A task on another node that ignores its input must not stall the step forever.
  void cut_off_if_idle() {
    if (!is_remote || std::chrono::steady_clock::now() - last_write < std::chrono::seconds(30))
      return;
    is_cut_off = true;
    blocks.resize(1);
    size_bytes = blocks.front()->size() - offset;
  }

  void write_some() {
    if (blocks.empty()) return;
    const std::string& block = *blocks.front();
    const ssize_t written = ::write(pipe.get(), block.data() + offset, block.size() - offset);
    if (written < 0 && errno != EAGAIN) pipe.reset();
    if (written < 0) return;
    if (is_cut_off) {
      gang::report_line(
          "srun: error: a task fell more than 256 MiB behind in its piped input. Redirect the "
          "input from a file");
      ::_exit(1);  // The tasks end with this process.
    }
    last_write = std::chrono::steady_clock::now();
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
    if (backlog.is_cut_off) continue;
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
    ::poll(events.data(), static_cast<unsigned>(events.size()), posix::is_macos() ? 200 : 1000);
    if (events.front().revents != 0 || (reads && is_input_readable()))
      is_open = read_input_block(backlogs);
    for (InputBacklog& backlog : backlogs) {
      backlog.write_some();
      if (backlog.size_bytes >= max_backlog_bytes) backlog.cut_off_if_idle();
    }
    std::erase_if(backlogs, [&](const InputBacklog& backlog) {
      return !backlog.pipe.valid() || (!is_open && backlog.size_bytes == 0);
    });
  }
}

bool is_input_exhausted() {
  int buffered = 0;
  return is_input_readable() && ::ioctl(STDIN_FILENO, FIONREAD, &buffered) == 0 && buffered == 0;
}

/// As in `ls | while read name; do srun ...; done`. Returns true if it is unknown.
bool parent_shares_input() {
  const std::string parents = posix::descriptor_path(::getppid(), STDIN_FILENO);
  return parents.empty() || parents == posix::descriptor_path(::getpid(), STDIN_FILENO);
}

}  // namespace

Result<std::vector<posix::Fd>> copy_standard_input(const Step& step,
                                                   const std::vector<TaskPlace>& places) {
  std::vector<posix::Fd> copies(places.size());
  struct stat status = {};
  if (::fstat(STDIN_FILENO, &status) != 0 || S_ISCHR(status.st_mode)) return copies;
  std::vector<std::uint32_t> readers;
  for (std::uint32_t rank = 0; rank < places.size(); ++rank)
    if (task_input_path(step, rank, places[rank]).empty()) readers.push_back(rank);
  const auto local = std::ranges::count(readers, 0U, [&](auto rank) { return places[rank].node; });
  if (local <= 1 && local == std::ssize(readers)) return copies;
  if (!S_ISREG(status.st_mode)) {
    if (is_input_exhausted()) return copies;
    // Slurm drains such a pipe, which silently ends a `while read` loop after one round.
    if (local <= 1 && !is_in_place(posix::command_here({})) && parent_shares_input()) {
      gang::report_line(
          "srun: warning: tasks on other nodes get no input from a pipe that the script also "
          "reads. Use 'cat | srun' to send it, or --input=none");
      return copies;
    }
  }
  std::vector<InputBacklog> backlogs;
  for (const std::uint32_t rank : readers) {
    const bool is_remote = places[rank].node != 0;
    // Unlike dup, reopening gives each copy its own offset.
    posix::Fd file =
        S_ISREG(status.st_mode) ? posix::reopen(STDIN_FILENO, O_RDONLY | O_CLOEXEC) : posix::Fd();
    if (file.valid() && ::lseek(file.get(), ::lseek(STDIN_FILENO, 0, SEEK_CUR), SEEK_SET) >= 0) {
      // The only local reader advances the script's offset, as any other command does.
      if (is_remote || local > 1) copies[rank] = std::move(file);
      continue;
    }
    Result<posix::Pipe> pipe = posix::make_pipe();
    if (!pipe.ok()) return pipe.error();
    ::fcntl(pipe.value().write.get(), F_SETFL, O_NONBLOCK);
    copies[rank] = std::move(pipe.value().read);
    backlogs.push_back({std::move(pipe.value().write), is_remote});
  }
  try {
    if (!backlogs.empty()) std::thread(distribute_input, std::move(backlogs)).detach();
  } catch (const std::system_error& error) {
    return posix::io_error("cannot copy standard input", error.code().value());
  }
  return copies;
}

}  // namespace gpl::slurm
