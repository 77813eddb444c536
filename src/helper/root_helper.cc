#include "gpl/helper/root_helper.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <utility>

#include "gpl/config/system_worker.h"
#include "gpl/posix/descendants.h"
#include "gpl/posix/error.h"
#include "gpl/posix/job_cgroup.h"
#include "gpl/posix/packet_socket.h"
#include "gpl/posix/peer_credentials.h"
#include "gpl/posix/privileges.h"
#include "gpl/posix/signals.h"
#include "gpl/posix/spawn.h"
#include "gpl/posix/this_process.h"
#include "helper/namespace_process.h"

namespace gpl::helper {
namespace {

/// The worker is the owner of its home directory, which it cannot give away.
Result<Worker> identify_worker(int connection) {
  const std::optional<JobAccount> account = posix::account_at_other_end(connection);
  const Result<posix::Credentials> process = posix::peer_credentials(connection);
  struct stat home = {};
  if (!account || !process.ok() || ::geteuid() != 0)
    return Error{Code::invalid, "this internal command is started by gpl-helper.socket"};
  if (::stat(config::system_home, &home) != 0 || home.st_uid != account->uid || home.st_uid == 0)
    return Error{Code::denied, "user ID " + std::to_string(account->uid) + " is not the owner of " +
                                   config::system_home};
  return Worker{*account, process.value().pid};
}

/// Uses the worker's rights, in case its process ID has been reused.
void terminate_worker(const Worker& worker) {
  if (worker.pid > 0 && ::fork() == 0)
    ::_exit(::setuid(worker.account.uid) == 0 ? ::kill(worker.pid, SIGTERM) : 1);
}

/// Returns true if a child is left.
bool reap_children() {
  pid_t pid = 0;
  while ((pid = ::waitpid(-1, nullptr, WNOHANG)) > 0) {
  }
  return pid == 0;
}

[[noreturn]] void listen_for_worker(int listener, const std::string& program) {
  constexpr int poll_ms = 1000;
  constexpr int max_idle_polls = 60;
  posix::set_process_title("gpl-listener");
  for (int idle_polls = 0; idle_polls < max_idle_polls; ++idle_polls) {
    pollfd waiting{listener, POLLIN, 0};
    if (::poll(&waiting, 1, poll_ms) > 0) {
      const posix::Fd connection(::accept(listener, nullptr, nullptr));
      if (connection.valid() && ::fork() == 0) {
        ::dup2(connection.get(), STDIN_FILENO);
        posix::close_descriptors_but({});
        ::execl(program.c_str(), program.c_str(), "__helper", nullptr);
        ::_exit(127);
      }
    }
    if (reap_children()) idle_polls = 0;
  }
  ::_exit(0);
}

}  // namespace

Status serve_connection(posix::Fd connection, ServeAsJob serve) {
  const Result<Worker> worker = identify_worker(connection.get());
  if (!worker.ok()) return worker.error();
  (void)!::chdir("/");
  posix::set_process_title("gpl-helper");
  posix::adopt_orphans();
  posix::enter_supervisor_cgroup(worker.value().account);
  for (const int number : {SIGCHLD, SIGTERM}) ::signal(number, SIG_DFL);
  Result<posix::Signals> signals = posix::Signals::create({SIGCHLD, SIGTERM});
  if (!signals.ok()) return signals.error();
  while (reap_children() || connection.valid()) {
    std::array<pollfd, 2> events = {
        {{connection.get(), POLLIN, 0}, {signals.value().descriptor(), POLLIN, 0}}};
    ::poll(events.data(), events.size(), -1);
    if (events[1].revents != 0 && signals.value().take_one() == SIGTERM && connection.valid()) {
      if (reap_children()) terminate_worker(worker.value());
      connection.reset();
    } else if (events[0].revents != 0) {
      Received received = receive_request(connection.get());
      if (received.is_end) connection.reset();
      if (received.socket.valid() && ::fork() == 0)
        serve_namespace(worker.value(), std::move(received), serve);
    }
  }
  return success();
}

Status fork_listener() {
  const posix::Fd listener = posix::make_packet_socket();
  sockaddr_un address = {};
  address.sun_family = AF_UNIX;
  std::strncpy(address.sun_path, fallback_socket_path, sizeof address.sun_path - 1);
  const std::string program = posix::installed_program();
  const pid_t child = ::fork();
  if (child == 0) {
    // The socket is created first, so that it is the worker's. Neither call follows a link.
    ::umask(0077);
    ::unlink(fallback_socket_path);
    if (::bind(listener.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0 ||
        ::listen(listener.get(), SOMAXCONN) != 0 || !posix::become_root())
      ::_exit(errno);
    ::umask(0022);
    ::setsid();
    posix::close_descriptors_but({listener.get()});
    const int null = ::open("/dev/null", O_RDWR | O_CLOEXEC);
    for (const int stream : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) ::dup2(null, stream);
    if (::chdir("/") == 0 && ::fork() == 0) listen_for_worker(listener.get(), program);
    ::_exit(0);
  }
  int status = 0;
  if (child < 0 || ::waitpid(child, &status, 0) < 0)
    return posix::io_error("cannot start the root helper");
  if (status == 0) return success();
  return posix::io_error("cannot listen on " + std::string(fallback_socket_path),
                         WEXITSTATUS(status));
}

}  // namespace gpl::helper
