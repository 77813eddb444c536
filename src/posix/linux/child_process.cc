#include "posix/child_process.h"

#include <fcntl.h>
#include <sched.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>

#include "gpl/posix/privileges.h"
#include "posix/linux/procfs.h"

namespace gpl::posix {
namespace {

struct ChildIdentity {
  pid_t parent;
  int users;  ///< namespaces to enter, or -1
  int mounts;
  int cgroup;
  const JobAccount* account;
};

/// Runs in the child, on its parent's memory, so it may only make system calls.
void become(const ChildIdentity& child, const PreparedExec& prepared) {
  if (child.cgroup >= 0) {
    const WorkerFileAccess as_worker;
    if (::write(child.cgroup, "0", 1) != 1) return;
  }
  // EINVAL means that the process is in this namespace already.
  if (child.users >= 0 && ::setns(child.users, CLONE_NEWUSER) != 0 && errno != EINVAL) return;
  if (child.mounts >= 0 && ::setns(child.mounts, CLONE_NEWNS) != 0) return;
  // This comes before PR_SET_PDEATHSIG, which a change of IDs clears.
  errno = EPERM;
  if ((child.account != nullptr && child.account->uid != ::geteuid()) || !leave_worker_account())
    return;
  ::setsid();
  tie_to_parent(SIGKILL);
  if (::getppid() != child.parent) ::_exit(127);
  exec_prepared(prepared);
}

[[gnu::noinline]] pid_t vfork_and_become(const ChildIdentity& child, const PreparedExec& prepared,
                                         volatile int* child_errno) {
  const pid_t pid = ::vfork();  // NOLINT(clang-analyzer-security.insecureAPI.vfork): see become
  if (pid == 0) {
    become(child, prepared);  // NOLINT(clang-analyzer-unix.Vfork)
    *child_errno = errno;
    ::_exit(127);
  }
  return pid;
}

}  // namespace

pid_t start_child(const PreparedExec& prepared, const Command& command, int& child_errno) {
  Fd users;
  Fd mounts;
  if (command.view != 0) {
    users.reset(::open(proc_path(command.view, "ns/user").c_str(), O_RDONLY | O_CLOEXEC));
    mounts.reset(::open(proc_path(command.view, "ns/mnt").c_str(), O_RDONLY | O_CLOEXEC));
    if (!mounts.valid()) return -1;
  }
  volatile int failure = 0;
  const pid_t pid = vfork_and_become({::getpid(), users.get(), mounts.get(), command.cgroup,
                                      command.account ? &*command.account : nullptr},
                                     prepared, &failure);
  child_errno = failure;
  return pid;
}

pid_t start_watchdog(Pipe&) { return -1; }

void tie_to_parent(int signal_number) { ::prctl(PR_SET_PDEATHSIG, signal_number); }

Fd open_exit_descriptor(pid_t child) {
  return Fd(static_cast<int>(::syscall(SYS_pidfd_open, child, 0)));
}

std::string seen_in(pid_t view, const std::string& path) {
  return view == 0 ? path : proc_path(view, "root") + path;
}

}  // namespace gpl::posix
