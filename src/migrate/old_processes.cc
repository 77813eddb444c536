#include "migrate/old_processes.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <vector>

#include "gpl/config/folders.h"
#include "gpl/core/short_list.h"
#include "gpl/core/text.h"
#include "gpl/core/time.h"
#include "gpl/posix/error.h"
#include "gpl/posix/peer_credentials.h"
#include "gpl/posix/socket.h"
#include "gpl/posix/unix_socket.h"
#include "migrate/attempts.h"

namespace gpl::migrate {
namespace {

/// Code::busy if the file is still locked after `timeout`.
Result<posix::Fd> lock_file(const std::string& path, Duration timeout) {
  constexpr int poll_ms = 10;
  posix::Fd file(::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600));
  if (!file.valid()) return posix::io_error("cannot open " + path);
  for (std::int64_t waited_ms = 0;; waited_ms += poll_ms) {
    if (::flock(file.get(), LOCK_EX | LOCK_NB) == 0) return file;
    if (errno != EWOULDBLOCK) return posix::io_error("cannot lock " + path);
    if (waited_ms >= timeout.count_ms) return Error{Code::busy, path + " is locked"};
    ::usleep(poll_ms * 1000);
  }
}

/// The process that listens on the keeper's socket, or 0 if that is not known.
pid_t find_keeper(const std::string& state_directory) {
  const Result<std::string> path = config::socket_path(state_directory, "keeper.sock");
  if (!path.ok()) return 0;
  const posix::Fd socket = posix::make_nonblocking_socket(AF_UNIX);
  if (!posix::connect_unix(socket.get(), path.value())) return 0;
  return posix::peer_credentials(socket.get()).value_or({}).pid;
}

}  // namespace

Result<posix::Fd> lock_out_peer(const std::string& state_directory) {
  Result<posix::Fd> lock = lock_file(state_directory + "/peer/lock", milliseconds(200));
  if (lock.ok() || lock.error().code != Code::busy) return lock;
  return Error{Code::busy,
               "its worker is still running. Stop the worker on every machine of the cluster "
               "(gpl worker stop), then start this one again"};
}

Result<posix::Fd> lock_out_keeper(const std::string& state_directory, const Report& report) {
  const std::string path = state_directory + "/keeper.lock";
  Result<posix::Fd> lock = lock_file(path, {});
  if (lock.ok() || lock.error().code != Code::busy) return lock;

  const Result<UnfinishedAttempts> unfinished = find_unfinished_attempts(state_directory);
  if (!unfinished.ok()) return unfinished.error();
  const pid_t pid = find_keeper(state_directory);
  const std::string keeper =
      "the old keeper (" + (pid > 0 ? "process " + std::to_string(pid) : "gpl-keeper") + ")";
  if (!unfinished.value().started.empty()) {
    std::vector<std::string> jobs;
    for (const JobId job : unfinished.value().started) jobs.push_back(std::to_string(job.value));
    return Error{Code::busy, keeper + " is still running " + (jobs.size() == 1 ? "job " : "jobs ") +
                                 short_list(jobs) +
                                 ". Start the worker again when no job is running; outcomes and "
                                 "output are kept. Ending the keeper with SIGTERM ends its jobs, "
                                 "which then count as lost"};
  }
  // After SIGTERM the keeper records attempts that have not started as lost. After SIGKILL they are
  // started by the next keeper.
  const int signal = unfinished.value().has_unstarted ? SIGKILL : SIGTERM;
  const bool signalled = pid > 0 && ::kill(pid, signal) == 0;
  lock = lock_file(path, signalled ? seconds(30) : seconds(1));
  if (lock.ok() && signalled) report("ended " + keeper + ", which had no running jobs");
  if (lock.ok() || lock.error().code != Code::busy) return lock;
  return Error{Code::busy, keeper +
                               " has no running jobs but could not be ended. End that process, "
                               "then start the worker again"};
}

}  // namespace gpl::migrate
