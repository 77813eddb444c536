#include "attempt/mount_view.h"

#include <fcntl.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <csignal>

#include "attempt/device_hiding.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/mount_namespace.h"
#include "gpl/posix/spawn.h"

namespace gpl::attempt {
namespace {

/// In the attempt's folder. No path is in the options, where commas and colons mean something.
/// Without redirects and copies of metadata alone, the upper layer has all that was changed, whole.
bool mount_overlay(const std::string& lower) {
  const posix::Fd below(::open(lower.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
  const char* scratch = AttemptFolder::overlay_name;
  if (!below.valid() || ::mkdir(scratch, 0700) != 0) return false;
  std::string options = "lowerdir=/proc/self/fd/" + std::to_string(below.get()) +
                        ",upperdir=work,workdir=" + scratch +
                        ",index=off,metacopy=off,redirect_dir=nofollow";
  // It mounts without extended attributes too, and later cannot replace a folder.
  if (::setxattr(scratch, "trusted.gpl", "", 0, 0) != 0) {
    if (::setxattr(scratch, "user.gpl", "", 0, 0) != 0) return false;
    options += ",userxattr";
  }
  return ::mount("gpl", "work", "overlay", 0, options.c_str()) == 0 && ::access("work", W_OK) == 0;
}

bool mount_all(const std::string& folder, const MountView::Mounts& mounts) {
  // Files of a group that a user namespace does not know could not be changed.
  struct stat lower;
  if (::geteuid() != 0 && !mounts.lower.empty() &&
      (::stat(mounts.lower.c_str(), &lower) != 0 || lower.st_gid != ::getegid()))
    return false;
  if (!posix::enter_mount_namespace()) return false;
  // Who enters a mount namespace stands in its root, which in a chroot is another one.
  struct stat roots[2];
  const posix::Fd own(::open("/proc/self/ns/mnt", O_RDONLY | O_CLOEXEC));
  if (::stat("/", &roots[0]) != 0 || ::setns(own.get(), CLONE_NEWNS) != 0 ||
      ::stat("/", &roots[1]) != 0 || roots[0].st_dev != roots[1].st_dev ||
      roots[0].st_ino != roots[1].st_ino)
    return false;
  const char* kept = mounts.read_only.c_str();
  if (*kept != '\0' && ::mount(kept, kept, nullptr, MS_BIND, nullptr) == 0)
    (void)::mount(nullptr, kept, nullptr, MS_REMOUNT | MS_BIND | MS_RDONLY, nullptr);
  if (!hide_device_nodes(mounts.hidden)) return false;
  return mounts.lower.empty() || (::chdir(folder.c_str()) == 0 && mount_overlay(mounts.lower));
}

/// Whether /proc knows this process by the number that its parent knows.
bool has_own_proc() {
  char pid[32] = {};
  return ::readlink("/proc/self", pid, sizeof pid - 1) > 0 && pid == std::to_string(::getpid());
}

/// Sends a NUL byte once the mounts exist, or else the reason.
[[noreturn]] void hold_view(int link, const std::function<Status()>& mount) {
  ::signal(SIGTERM, SIG_IGN);
  posix::close_descriptors_but({link});
  posix::set_process_title("gpl-view");
  const Status mounted =
      has_own_proc() ? mount()
                     : Error{Code::unsupported, "/proc does not show the worker's processes"};
  char byte = 0;
  if (!mounted.ok())
    (void)posix::write_all(link, mounted.error().message);
  else if (::write(link, &byte, 1) == 1)
    while (::read(link, &byte, 1) < 0 && errno == EINTR) {
    }
  ::_exit(0);
}

}  // namespace

std::unique_ptr<MountView> MountView::make(GuardFamily& family, const AttemptFolder& folder,
                                           const Mounts& mounts) {
  const auto mount = [&] {
    return mount_all(folder.path(), mounts) ? success() : posix::io_error("cannot mount");
  };
  return start(family, folder, mount).value_or(nullptr);
}

Result<std::unique_ptr<MountView>> MountView::make_isolated(GuardFamily& family,
                                                            const AttemptFolder& folder,
                                                            const posix::JobMounts& mounts,
                                                            const probe::DeviceNodes& hidden) {
  return start(family, folder, [&]() -> Status {
    if (Status entered = posix::enter_job_mounts(mounts); !entered.ok()) return entered;
    return hide_device_nodes(hidden) ? success() : posix::io_error("cannot hide the other GPUs");
  });
}

Result<std::unique_ptr<MountView>> MountView::start(GuardFamily& family,
                                                    const AttemptFolder& folder,
                                                    const std::function<Status()>& mount) {
  constexpr std::size_t max_reason_bytes = 1024;
  int ends[2];
  if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0)
    return posix::io_error("cannot create a socket");
  posix::Fd link(ends[0]);
  const pid_t pid = ::fork();
  if (pid == 0) hold_view(ends[1], mount);
  ::close(ends[1]);
  if (pid < 0) return posix::io_error("cannot fork");
  const GuardFamily::Child holder = family.add(pid);
  std::string reply = posix::read_bytes(link.get(), 1).value_or("");
  if (reply.starts_with('\0'))
    return std::unique_ptr<MountView>(new MountView(holder, std::move(link)));
  reply += posix::read_bytes(link.get(), max_reason_bytes).value_or("");
  (void)posix::remove_tree_at(folder.descriptor(), AttemptFolder::overlay_name);
  return Error{Code::unsupported,
               reply.empty() ? "the process that mounts its files was killed" : reply};
}

}  // namespace gpl::attempt
