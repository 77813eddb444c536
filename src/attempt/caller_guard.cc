#include "gpl/attempt/caller_guard.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <format>
#include <iterator>
#include <utility>

#include "attempt/guard.h"
#include "gpl/config/folders.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/crash_report.h"
#include "gpl/posix/descendants.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/packet_socket.h"
#include "gpl/posix/random.h"
#include "gpl/posix/signals.h"
#include "gpl/posix/this_process.h"
#include "gpl/posix/unix_socket.h"

namespace gpl::attempt {
namespace {

/// A guard that has lost its keeper or its client needs less, unless a mount hangs.
constexpr Duration guard_exit_timeout = milliseconds(orphan_grace_ms + 5000);
constexpr Duration sweep_timeout = seconds(2);

/// Waits for the guard to exit, and then kills whatever it has left. The keeper sees the end of
/// `link` only afterwards.
void supervise_guard(pid_t guard, int link, int lifeline, posix::Signals& children) {
  std::optional<Instant> deadline;
  int status = -1;
  while (::waitpid(guard, &status, WNOHANG) == 0 &&
         (!deadline || posix::awake_clock() < *deadline)) {
    pollfd events[] = {{children.descriptor(), POLLIN, 0}, {lifeline, POLLIN, 0}, {link, 0, 0}};
    (void)::poll(events, deadline ? 1 : std::size(events), deadline ? 100 : -1);
    (void)children.take();
    if (events[1].revents == 0 && events[2].revents == 0) continue;
    ::shutdown(link, SHUT_RD);  // The guard ends its attempt, as it does without a keeper.
    deadline = posix::awake_clock() + guard_exit_timeout;
  }
  if (status == 0) return;
  for (const Instant end = posix::awake_clock() + sweep_timeout; posix::awake_clock() < end;
       ::usleep(2000)) {
    std::vector<pid_t> left = posix::descendants(false);
    left.append_range(posix::strays_of(guard, 0));
    posix::signal_all(left, SIGKILL);
    pid_t ended = 0;
    while ((ended = ::waitpid(-1, nullptr, WNOHANG)) > 0) {
    }
    if (left.empty() && ended < 0) return;
  }
}

/// Forks a guard for each connection of the keeper, until `lifeline` is closed.
void host_guards(int listener, int lifeline, bool hands_input) {
  ::setsid();
  posix::adopt_orphans();
  posix::set_process_title("gpl-guard-host");
  const int input = hands_input ? ::fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 3) : -1;
  posix::close_descriptors_but({listener, lifeline, hands_input ? input : listener});
  for (int fd = 0; fd <= 2; ++fd) ::dup2(lifeline, fd);
  ::signal(SIGCHLD, SIG_DFL);
  Result<posix::Signals> children = posix::Signals::create({SIGCHLD});
  while (children.ok()) {
    pollfd events[] = {{listener, POLLIN, 0}, {lifeline, POLLIN, 0}};
    if (::poll(events, std::size(events), -1) < 0 && errno == EINTR) continue;
    if (events[0].revents == 0 || events[1].revents != 0) return;
    posix::Fd link(::accept(listener, nullptr, nullptr));
    if (!link.valid() || ::fcntl(link.get(), F_SETFD, FD_CLOEXEC) != 0) return;
    const pid_t guard = ::fork();
    if (guard == 0) run_callers_guard(std::move(link), input);
    if (guard > 0) supervise_guard(guard, link.get(), lifeline, children.value());
  }
}

}  // namespace

Result<std::string> guard_socket_path(const std::string& state_directory, std::uint64_t id) {
  return config::socket_path(state_directory, std::format("guard.{:x}", id));
}

Result<std::unique_ptr<CallerGuard>> CallerGuard::start(const std::string& state_directory,
                                                        bool hands_input) {
  const Result<std::uint64_t> drawn = posix::drawn_number();
  if (!drawn.ok()) return drawn.error();
  std::unique_ptr<CallerGuard> guard(new CallerGuard);
  guard->id_ = drawn.value() | 1U;
  const Result<std::string> path = guard_socket_path(state_directory, guard->id_);
  if (!path.ok()) return path.error();
  Result<posix::Pipe> lifeline = posix::make_pipe();
  if (!lifeline.ok()) return lifeline.error();
  const posix::Fd listener = posix::make_packet_socket();
  sockaddr_un address = {};
  address.sun_family = AF_UNIX;
  path.value().copy(address.sun_path, posix::max_socket_path_bytes);
  if (::bind(listener.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) != 0 ||
      ::listen(listener.get(), 4) != 0)
    return posix::io_error("cannot listen on " + path.value());
  const sigset_t all = posix::blockable_signals();
  sigset_t before;
  ::pthread_sigmask(SIG_SETMASK, &all, &before);
  guard->host_ = ::fork();
  const int fork_errno = errno;
  if (guard->host_ == 0) host_guards(listener.get(), lifeline.value().read.get(), hands_input);
  if (guard->host_ <= 0) ::unlink(path.value().c_str());
  if (guard->host_ == 0) ::_exit(0);
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
  if (guard->host_ < 0) return posix::io_error("cannot fork the guard", fork_errno);
  guard->lifeline_ = std::move(lifeline.value().write);
  return guard;
}

FirstProcessEnded CallerGuard::finish() {
  lifeline_.reset();
  rusage used{};
  const pid_t host = std::exchange(host_, -1);
  while (host > 0 && ::wait4(host, nullptr, 0, &used) < 0 && errno == EINTR) {
  }
  const auto in_us = [](const timeval& time) {
    return std::int64_t{time.tv_sec} * 1'000'000 + time.tv_usec;
  };
  return {0, in_us(used.ru_utime), in_us(used.ru_stime), posix::peak_memory_kib(used)};
}

}  // namespace gpl::attempt
