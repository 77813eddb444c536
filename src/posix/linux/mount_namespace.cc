#include "gpl/posix/mount_namespace.h"

#include <fcntl.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <algorithm>
#include <string>

#include "gpl/posix/fd.h"
#include "gpl/posix/file.h"
#include "gpl/posix/privileges.h"

namespace gpl::posix {
namespace {

bool write_setting(const char* path, const std::string& text) {
  const Fd file(::open(path, O_WRONLY | O_CLOEXEC));
  return file.valid() && write_all(file.get(), text).ok();
}

/// Root would lose its rights in a user namespace.
bool needs_user_namespace() { return ::geteuid() != 0 && !is_supervisor(); }

bool unshare_mounts() {
  if (!needs_user_namespace()) return ::unshare(CLONE_NEWNS) == 0;
  const std::string user = std::to_string(::geteuid());
  const std::string group = std::to_string(::getegid());
  return ::unshare(CLONE_NEWUSER | CLONE_NEWNS) == 0 &&
         write_setting("/proc/self/setgroups", "deny") &&
         write_setting("/proc/self/uid_map", user + " " + user + " 1") &&
         write_setting("/proc/self/gid_map", group + " " + group + " 1");
}

/// The node stays visible, so nvidia-modprobe does not create it again, but opening it fails. A
/// user namespace may add nodev to a mount only if it keeps the mount's other flags.
bool deny_access(const std::string& node) {
  struct statvfs status;
  if (::statvfs(node.c_str(), &status) != 0) return false;
  const unsigned long kept = status.f_flag & (ST_RDONLY | ST_NOSUID | ST_NOEXEC);
  return ::mount(node.c_str(), node.c_str(), nullptr, MS_BIND, nullptr) == 0 &&
         ::mount(nullptr, node.c_str(), nullptr, MS_REMOUNT | MS_BIND | MS_NODEV | kept, nullptr) ==
             0;
}

/// ROCr skips a missing render node, but gives up on all cards if it cannot open one. /dev/dri is
/// therefore replaced by a directory with the remaining entries.
bool omit_from_dri(const std::vector<std::string>& hidden) {
  const Result<Fd> real = open_folder("/dev/dri");
  const auto names = real.ok() ? names_in(real.value().get()) : real.error();
  if (!names.ok() || ::mount("gpl", "/dev/dri", "tmpfs", MS_NOSUID, "mode=755") != 0) return false;
  return std::ranges::all_of(names.value(), [&](const std::string& name) {
    if (std::ranges::count(hidden, name) > 0) return true;
    const std::string source = "/proc/self/fd/" + std::to_string(real.value().get()) + "/" + name;
    const std::string target = "/dev/dri/" + name;
    struct stat status;
    if (::stat(source.c_str(), &status) != 0) return true;  // a dangling link
    const int made = S_ISDIR(status.st_mode) ? ::mkdir(target.c_str(), 0755)
                                             : ::mknod(target.c_str(), S_IFREG | 0600, 0);
    return made == 0 && ::mount(source.c_str(), target.c_str(), nullptr, MS_BIND, nullptr) == 0;
  });
}

/// In a user namespace, root's files belong to nobody, and ssh refuses to include those.
void adopt_ssh_settings() {
  constexpr std::size_t max_file_bytes = std::size_t{1} << 20U;
  const std::string directory = "/etc/ssh/ssh_config.d/";
  const std::string policy = "/etc/crypto-policies/back-ends/openssh.config";  // of RHEL
  std::vector<std::pair<std::string, std::string>> files;
  for (const std::string& name : names_in(open_folder(directory).value_or({}).get()).value_or({}))
    if (const auto text = read_file_at(AT_FDCWD, directory + name, max_file_bytes); text.ok())
      files.emplace_back(name, text.value());
  if (files.empty() || ::mount("gpl", directory.c_str(), "tmpfs", MS_NOSUID, "mode=755") != 0)
    return;
  files.emplace_back(".policy", read_file_at(AT_FDCWD, policy, max_file_bytes).value_or(""));
  for (const auto& [name, text] : files)
    (void)write_all(
        Fd(::open((directory + name).c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0644)).get(), text);
  bind_mount(directory + ".policy", policy);
}

}  // namespace

bool enter_mount_namespace() {
  if (!unshare_mounts() || ::mount(nullptr, "/", nullptr, MS_REC | MS_SLAVE, nullptr) != 0)
    return false;
  if (needs_user_namespace()) adopt_ssh_settings();
  return true;
}

/// /proc has to know this process by the ID that its parent knows.
Status check_view_support() {
  char pid[32] = {};
  if (::readlink("/proc/self", pid, sizeof pid - 1) > 0 && pid == std::to_string(::getpid()))
    return success();
  return Error{Code::unsupported, "/proc does not show the worker's processes"};
}

bool keeps_root_on_entry() {
  struct stat roots[2];
  const Fd own(::open("/proc/self/ns/mnt", O_RDONLY | O_CLOEXEC));
  return ::stat("/", &roots[0]) == 0 && ::setns(own.get(), CLONE_NEWNS) == 0 &&
         ::stat("/", &roots[1]) == 0 && roots[0].st_dev == roots[1].st_dev &&
         roots[0].st_ino == roots[1].st_ino;
}

bool bind_mount(const std::string& source, const std::string& target) {
  return ::mount(source.c_str(), target.c_str(), nullptr, MS_BIND, nullptr) == 0;
}

void mount_read_only(const std::string& directory) {
  if (bind_mount(directory, directory))
    (void)::mount(nullptr, directory.c_str(), nullptr, MS_REMOUNT | MS_BIND | MS_RDONLY, nullptr);
}

/// No path is in the options, where commas and colons mean something.
/// Without redirects and copies of metadata alone, the upper layer has all that was changed, whole.
bool mount_overlay(const std::string& lower, const char* upper, const char* scratch) {
  const Fd below(::open(lower.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
  if (!below.valid() || ::mkdir(scratch, 0700) != 0) return false;
  std::string options = "lowerdir=/proc/self/fd/" + std::to_string(below.get()) +
                        ",upperdir=" + upper + ",workdir=" + scratch +
                        ",index=off,metacopy=off,redirect_dir=nofollow";
  // It mounts without extended attributes too, and later cannot replace a folder.
  if (::setxattr(scratch, "trusted.gpl", "", 0, 0) != 0) {
    if (::setxattr(scratch, "user.gpl", "", 0, 0) != 0) return false;
    options += ",userxattr";
  }
  return ::mount("gpl", upper, "overlay", 0, options.c_str()) == 0 && ::access(upper, W_OK) == 0;
}

bool hide_device_nodes(const std::vector<std::string>& paths,
                       const std::vector<std::string>& dri_names) {
  return std::ranges::all_of(paths, deny_access) && (dri_names.empty() || omit_from_dri(dri_names));
}

bool is_opaque_directory(int directory) {
  char value = 0;
  return (::fgetxattr(directory, "user.overlay.opaque", &value, 1) == 1 ||
          ::fgetxattr(directory, "trusted.overlay.opaque", &value, 1) == 1) &&
         value == 'y';
}

bool make_whiteout(const std::string& path) { return ::mknod(path.c_str(), S_IFCHR, 0) == 0; }

}  // namespace gpl::posix
