#include "posix/child_process.h"

#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <charconv>
#include <csignal>

namespace gpl::posix {
namespace {

/// The child does this itself, so that the program never runs unwatched.
void report_to_watchdog(int watchdog) {
  std::array<char, 24> line;
  char* end = std::to_chars(line.data(), &line.back(), ::getpid()).ptr;
  *end++ = '\n';
  (void)!::write(watchdog, line.data(), static_cast<std::size_t>(end - line.data()));
}

}  // namespace

pid_t start_watchdog(Pipe& input) {
  Result<Pipe> pipe = make_pipe();
  const Fd null(::open("/dev/null", O_WRONLY | O_CLOEXEC));
  if (!pipe.ok() || !null.valid()) return -1;
  const char* script =
      "trap '' HUP INT TERM; read group || exit; read rest; kill -s KILL -- -$group";
  SpawnFailure failure;
  const pid_t pid =
      spawn("/bin/sh", {{"sh", "-c", script, "gpl-watchdog"}, {}, "/"},
            {pipe.value().read.get(), null.get(), null.get()}, failure, signals_not_by_default());
  if (pid > 0) input = std::move(pipe).value();
  return pid;
}

pid_t start_child(const PreparedExec& prepared, const Command& command, int& child_errno) {
  errno = ENOTSUP;
  if (command.view != 0 || command.account || command.cgroup >= 0) return -1;
  // A successful exec closes this pipe.
  Result<Pipe> pipe = make_pipe();
  if (!pipe.ok()) return -1;
  const pid_t pid = ::fork();
  if (pid == 0) {
    const int report = above_stdio(pipe.value().write.get());
    ::setsid();
    if (prepared.watchdog >= 0) report_to_watchdog(prepared.watchdog);
    exec_prepared(prepared);
    const int failure = errno;
    (void)!::write(report, &failure, sizeof failure);
    ::_exit(127);
  }
  if (pid < 0) return -1;
  pipe.value().write.reset();
  while (::read(pipe.value().read.get(), &child_errno, sizeof child_errno) < 0 && errno == EINTR) {
  }
  return pid;
}

/// A thread would not survive the exec, so another process watches the parent.
void tie_to_parent(int signal_number) {
  const pid_t parent = ::getppid();
  const pid_t self = ::getpid();
  if (::fork() != 0) return;
  close_descriptors_but({});
  for (const int stream : {0, 1, 2}) ::close(stream);
  // Unlike kill, getsid fails for a zombie on macOS.
  while (::getppid() == self && ::getsid(parent) >= 0) ::poll(nullptr, 0, 100);
  if (::getppid() == self) ::kill(self, signal_number);
  ::_exit(0);
}

std::string seen_in(pid_t, const std::string& path) { return path; }

}  // namespace gpl::posix
