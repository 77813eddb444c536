#include "gpl/helper/root_helper.h"

#include <poll.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <utility>

#include "gpl/config/system_worker.h"
#include "gpl/posix/descendants.h"
#include "gpl/posix/job_cgroup.h"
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

}  // namespace gpl::helper
