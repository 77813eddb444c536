#include "attempt/mount_view.h"

#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>

#include "gpl/posix/file.h"
#include "gpl/posix/mount_namespace.h"
#include "gpl/posix/socket.h"
#include "gpl/posix/spawn.h"

namespace gpl::attempt {
namespace {

bool mount_all(const std::string& folder, const MountView::Mounts& mounts) {
  // Files of a group that a user namespace does not know could not be changed.
  struct stat lower;
  if (::geteuid() != 0 && !mounts.lower.empty() &&
      (::stat(mounts.lower.c_str(), &lower) != 0 || lower.st_gid != ::getegid()))
    return false;
  if (!posix::enter_mount_namespace() || !posix::keeps_root_on_entry()) return false;
  if (!mounts.read_only.empty()) posix::mount_read_only(mounts.read_only);
  if (!posix::hide_device_nodes(mounts.hidden.nvidia, mounts.hidden.drm)) return false;
  return mounts.lower.empty() ||
         (::chdir(folder.c_str()) == 0 &&
          posix::mount_overlay(mounts.lower, "work", AttemptFolder::overlay_name));
}

/// Sends one byte once the mounts exist.
[[noreturn]] void hold_view(int link, const std::string& folder, const MountView::Mounts& mounts) {
  ::signal(SIGTERM, SIG_IGN);
  posix::close_descriptors_but({link});
  posix::set_process_title("gpl-view");
  char byte = 0;
  if (posix::check_view_support().ok() && mount_all(folder, mounts) && ::write(link, &byte, 1) == 1)
    while (::read(link, &byte, 1) < 0 && errno == EINTR) {
    }
  ::_exit(0);
}

}  // namespace

std::unique_ptr<MountView> MountView::make(GuardFamily& family, const AttemptFolder& folder,
                                           const Mounts& mounts) {
  int ends[2];
  if (!posix::make_socket_pair(ends)) return nullptr;
  posix::Fd link(ends[0]);
  const pid_t pid = ::fork();
  if (pid == 0) hold_view(ends[1], folder.path(), mounts);
  ::close(ends[1]);
  if (pid < 0) return nullptr;
  const GuardFamily::Child holder = family.add(pid);
  if (!posix::read_bytes(link.get(), 1).value_or("").empty())
    return std::unique_ptr<MountView>(new MountView(holder, std::move(link)));
  (void)posix::remove_tree_at(folder.descriptor(), AttemptFolder::overlay_name);
  return nullptr;
}

}  // namespace gpl::attempt
