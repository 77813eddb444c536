#include "gpl/posix/privileges.h"

#include <linux/capability.h>
#include <sys/fsuid.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <cstdlib>

#include "gpl/posix/peer_credentials.h"

// IDs are changed with raw system calls, because glibc's wrappers are not safe after vfork.
namespace gpl::posix {
namespace {

bool set_capabilities(std::uint32_t kept) {
  __user_cap_header_struct header{_LINUX_CAPABILITY_VERSION_3, 0};
  __user_cap_data_struct data[2] = {};
  data[0].effective = data[0].permitted = kept;
  return ::syscall(SYS_capset, &header, data) == 0;
}

bool is_ordinary_id(std::uint32_t id) { return id != 0 && id != UINT32_MAX; }

}  // namespace

bool has_privileges(pid_t process) {
  constexpr std::uint32_t granted = 1U << CAP_SETGID | 1U << CAP_SETUID | 1U << CAP_SYS_ADMIN;
  __user_cap_header_struct header{_LINUX_CAPABILITY_VERSION_3, process};
  __user_cap_data_struct data[2] = {};
  return ::syscall(SYS_capget, &header, data) == 0 && (data[0].permitted & granted) == granted;
}

void drop_privileges() {
  if (!set_capabilities(0)) std::abort();
}

std::optional<JobAccount> account_at_other_end(int socket) {
  constexpr std::size_t max_groups = 4096;
  const Result<Credentials> peer = peer_credentials(socket);
  std::vector<gid_t> groups(max_groups);
  auto size = static_cast<socklen_t>(groups.size() * sizeof(gid_t));
  if (!peer.ok() || ::getsockopt(socket, SOL_SOCKET, SO_PEERGROUPS, groups.data(), &size) != 0)
    return std::nullopt;
  groups.resize(size / sizeof(gid_t));
  return JobAccount{peer.value().uid, peer.value().gid, std::move(groups)};
}

bool become_supervisor(const JobAccount& worker, const JobAccount& job, bool can_mount) {
  // setns needs both.
  constexpr std::uint32_t for_mounts = 1U << CAP_SYS_ADMIN | 1U << CAP_SYS_CHROOT;
  errno = EPERM;
  if (!std::ranges::all_of(
          std::initializer_list<std::uint32_t>{worker.uid, worker.gid, job.uid, job.gid},
          is_ordinary_id) ||
      job.uid == worker.uid)
    return false;
  return ::syscall(SYS_setgroups, job.groups.size(), job.groups.data()) == 0 &&
         ::syscall(SYS_setresgid, worker.gid, job.gid, worker.gid) == 0 &&
         ::prctl(PR_SET_KEEPCAPS, 1, 0, 0, 0) == 0 &&
         ::syscall(SYS_setresuid, worker.uid, job.uid, worker.uid) == 0 &&
         ::prctl(PR_SET_KEEPCAPS, 0, 0, 0, 0) == 0 &&
         set_capabilities(can_mount ? for_mounts : 0) &&
         ::prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 && ::prctl(PR_SET_DUMPABLE, 0, 0, 0, 0) == 0;
}

bool is_supervisor() { return ::getuid() != ::geteuid(); }

bool leave_worker_account() {
  if (!is_supervisor()) return true;
  const uid_t uid = ::geteuid();
  const gid_t gid = ::getegid();
  return ::syscall(SYS_setresgid, gid, gid, gid) == 0 &&
         ::syscall(SYS_setresuid, uid, uid, uid) == 0;
}

WorkerFileAccess::WorkerFileAccess() { ::setfsuid(::getuid()); }

WorkerFileAccess::~WorkerFileAccess() { ::setfsuid(::geteuid()); }

}  // namespace gpl::posix
