#include "startup/daemon.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <cstdio>

#include "gpl/cli/output.h"
#include "gpl/posix/error.h"
#include "gpl/posix/fd.h"
#include "gpl/posix/file.h"
#include "gpl/posix/signals.h"

namespace gpl::startup {
namespace {

constexpr std::size_t most_words_bytes = 65536;  // of an announcement

Status use_log(const std::string& path) {
  const posix::Fd null(::open("/dev/null", O_RDONLY | O_CLOEXEC));
  const posix::Fd log(::open(path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600));
  if (!log.valid()) return posix::io_error("cannot open log file " + path);
  if (::dup2(null.valid() ? null.get() : log.get(), 0) < 0 || ::dup2(log.get(), 1) < 0 ||
      ::dup2(log.get(), 2) < 0)
    return posix::io_error("cannot redirect output to " + path);
  return success();
}

/// The pipe carries progress lines, each after this byte, and then an exit code and a message.
constexpr char progress_mark = '\xff';

/// Prints the child's progress until it closes the pipe, and returns the rest of what it wrote.
/// SIGINT is passed on, because the child has left the terminal's session.
std::string await_announcement(int pipe, pid_t child) {
  Result<posix::Signals> interrupts = posix::Signals::create({SIGINT});
  std::array<pollfd, 2> sources = {
      {{pipe, POLLIN, 0}, {interrupts.ok() ? interrupts.value().descriptor() : -1, POLLIN, 0}}};
  std::array<char, 4096> buffer{};
  std::string pending;
  while (pending.size() < most_words_bytes) {
    if (::poll(sources.data(), sources.size(), -1) < 0 && errno != EINTR) break;
    if (sources[1].revents != 0 && !interrupts.value().take().empty()) ::kill(child, SIGINT);
    if (sources[0].revents == 0) continue;
    const ssize_t count = ::read(pipe, buffer.data(), buffer.size());
    if (count <= 0) break;
    pending.append(buffer.data(), static_cast<std::size_t>(count));
    for (std::size_t end = 0;
         pending.starts_with(progress_mark) && (end = pending.find('\n')) != pending.npos;) {
      cli::complain(pending.substr(1, end - 1));
      pending.erase(0, end + 1);
    }
  }
  return pending;
}

int code_of(int wait_status) {
  return WIFSIGNALED(wait_status) ? 128 + WTERMSIG(wait_status) : WEXITSTATUS(wait_status);
}

}  // namespace

void Announcement::tell(const std::string& words, int exit_code) {
  if (pipe_ < 0) return cli::complain(words);
  (void)posix::write_all(pipe_, std::string(1, static_cast<char>(exit_code)) + words);
  ::close(pipe_);
  pipe_ = -1;
}

void Announcement::hand_to_child() {
  if (pipe_ >= 0) ::close(pipe_);
  pipe_ = -1;
}

void Announcement::report_progress(const std::string& line) const {
  cli::complain(line);
  if (pipe_ >= 0) (void)posix::write_all(pipe_, progress_mark + printable(line) + "\n");
}

int detach(const std::string& log_path, const std::function<int(Announcement&)>& serve) {
  Result<posix::Pipe> pipe = posix::make_pipe();
  if (!pipe.ok()) {
    cli::complain(pipe.error().message);
    return exit_no_service;
  }
  const pid_t child = ::fork();
  if (child < 0) {
    cli::complain(posix::io_error("cannot start a process").message);
    return exit_no_service;
  }
  if (child == 0) {
    pipe.value().read.reset();
    Announcement announcement(pipe.value().write.release());
    ::setsid();
    if (Status used = use_log(log_path); !used.ok()) {
      announcement.tell(used.error().message, exit_no_service);
      return exit_no_service;
    }
    return serve(announcement);
  }
  pipe.value().write.reset();
  const std::string told = await_announcement(pipe.value().read.get(), child);
  if (told.empty()) {
    cli::complain("the worker exited during startup. See its log, " + log_path);
    return exit_no_service;
  }
  cli::complain(told.substr(1));
  return told.front();
}

void keep_log_short(const std::string& path) {
  constexpr off_t longest_bytes = off_t{8} << 20;
  struct stat status;
  if (::fstat(STDERR_FILENO, &status) != 0 || !S_ISREG(status.st_mode) ||
      status.st_size < longest_bytes)
    return;
  // Where that cannot be done it goes on as it is.
  if (::rename(path.c_str(), (path + ".old").c_str()) != 0) return;
  const posix::Fd log(::open(path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600));
  if (log.valid()) ::dup2(log.get(), STDERR_FILENO);
}

int serve_as_init(const std::function<int()>& serve, const std::function<void()>& forked) {
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  ::sigprocmask(SIG_BLOCK, &all, &before);
  // macOS discards a blocked SIGCHLD unless it has a handler.
  const auto previous_action = ::signal(SIGCHLD, [](int) {});
  const pid_t child = ::fork();
  if (child == 0) {
    ::signal(SIGCHLD, previous_action);
    ::sigprocmask(SIG_SETMASK, &before, nullptr);
    return serve();
  }
  if (child < 0) {
    cli::complain(posix::io_error("cannot start a process").message);
    return exit_no_service;
  }
  if (forked) forked();
  for (;;) {
    int number = 0;
    if (::sigwait(&all, &number) != 0) continue;
    if (number != SIGCHLD) {
      ::kill(child, number);
      continue;
    }
    int status = 0;
    pid_t ended = 0;
    while ((ended = ::waitpid(-1, &status, WNOHANG)) > 0)
      if (ended == child) return code_of(status);
  }
}

}  // namespace gpl::startup
