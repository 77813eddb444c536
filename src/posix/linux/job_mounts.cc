#include "gpl/posix/job_mounts.h"

#include <fcntl.h>
#include <linux/capability.h>
#include <linux/magic.h>
#include <linux/openat2.h>
#include <sched.h>
#include <sys/fsuid.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <sys/wait.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstdlib>

#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/spawn.h"

namespace gpl::posix {
namespace {

/// Only root can enter this directory of the tmpfs. It holds an overlay's layers for a moment.
constexpr const char* private_directory = ".layers";

Fd open_beneath(int at, const std::string& path, std::uint64_t resolve = 0, int flags = O_PATH) {
  open_how how = {};
  how.flags = static_cast<unsigned>(flags | O_DIRECTORY | O_CLOEXEC);
  how.resolve = RESOLVE_BENEATH | RESOLVE_NO_SYMLINKS | resolve;
  return Fd(static_cast<int>(
      ::syscall(SYS_openat2, at, path.empty() ? "." : path.c_str(), &how, sizeof how)));
}

std::string path_of(const Fd& file) { return "/proc/self/fd/" + std::to_string(file.get()); }

std::string parent_of_path(const std::string& path) {
  const std::size_t slash = path.rfind('/');
  return slash == std::string::npos ? "" : path.substr(0, slash);
}

std::string last_name(const std::string& path) { return path.substr(path.rfind('/') + 1); }

/// Stays on the tmpfs, where only root can write.
Fd make_mount_point(const Fd& cover, const std::string& path) {
  Fd directory = open_beneath(cover.get(), "");
  for (const std::string_view part : split(path, '/')) {
    const std::string name(part);
    ::mkdirat(directory.get(), name.c_str(), 0755);
    directory = open_beneath(directory.get(), name, RESOLVE_NO_XDEV);
  }
  return directory;
}

/// The kernel takes an ID mapping in the form of a user namespace. A child creates one and exits;
/// the namespace stays reachable until the child is reaped.
Result<Fd> make_id_mapping(const JobAccount& worker, const JobAccount& job) {
  const auto child =
      static_cast<pid_t>(::syscall(SYS_clone, CLONE_NEWUSER | SIGCHLD, 0L, 0L, 0L, 0L));
  if (child == 0) ::_exit(0);
  if (child < 0 && errno == ENOSPC)
    return Error{Code::unsupported,
                 "cannot create a user namespace. Raise the sysctl user.max_user_namespaces"};
  if (child < 0) return io_error("cannot create a user namespace");
  const std::string process = "/proc/" + std::to_string(child);
  const auto map = [&](const char* name, std::uint32_t on_disk, std::uint32_t shown) {
    const Fd file(::open((process + name).c_str(), O_WRONLY | O_CLOEXEC));
    return file.valid() &&
           write_all(file.get(), std::to_string(on_disk) + " " + std::to_string(shown) + " 1").ok();
  };
  Fd mapping;
  if (map("/uid_map", worker.uid, job.uid) && map("/gid_map", worker.gid, job.gid))
    mapping.reset(::open((process + "/ns/user").c_str(), O_RDONLY | O_CLOEXEC));
  const int error = errno;
  while (::waitpid(child, nullptr, 0) < 0 && errno == EINTR) {
  }
  if (!mapping.valid()) return io_error("cannot map user ID " + std::to_string(job.uid), error);
  return mapping;
}

/// Changes the IDs for file access, and restores the capabilities that this change clears.
void access_files_as(uid_t uid, gid_t gid) {
  ::setfsgid(gid);
  ::setfsuid(uid);
  __user_cap_header_struct header{_LINUX_CAPABILITY_VERSION_3, 0};
  __user_cap_data_struct data[2] = {};
  if (::syscall(SYS_capget, &header, data) != 0) std::abort();
  for (__user_cap_data_struct& half : data) half.effective = half.permitted;
  if (::syscall(SYS_capset, &header, data) != 0) std::abort();
}

/// The options are those of any private copy: the upper layer has every changed file whole.
bool mount_layers(const Fd& lower, const Fd& parent, const std::string& name, const Fd& target) {
  if (::mkdirat(parent.get(), JobMount::overlay_scratch, 0700) != 0) return false;
  const Fd upper = open_beneath(parent.get(), name);
  const Fd scratch = open_beneath(parent.get(), JobMount::overlay_scratch, 0, O_RDONLY);
  const std::string options = "lowerdir=" + path_of(lower) + ",upperdir=" + path_of(upper) +
                              ",workdir=" + path_of(scratch) +
                              ",index=off,metacopy=off,redirect_dir=nofollow";
  return lower.valid() && upper.valid() && target.valid() &&
         ::fsetxattr(scratch.get(), "trusted.gpl", "", 0, 0) == 0 &&
         ::mount("gpl", path_of(target).c_str(), "overlay", MS_NOSUID | MS_NODEV,
                 options.c_str()) == 0;
}

/// Mounts a copy of `path` over it that starts with an additional entry, unless it is mounted.
Status add_database_entry(const std::string& path, const std::string& copy,
                          const std::vector<std::string>& fields) {
  constexpr std::size_t max_database_bytes = std::size_t{16} << 20U;
  struct stat shown = {};
  struct stat own = {};
  if (::stat(path.c_str(), &shown) == 0 && ::stat(copy.c_str(), &own) == 0 &&
      shown.st_dev == own.st_dev && shown.st_ino == own.st_ino)
    return success();
  ::unlink(copy.c_str());
  const Result<std::string> text = read_file_at(AT_FDCWD, path, max_database_bytes);
  if (!text.ok()) return text.error();
  const Fd file(::open(copy.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0444));
  if (!file.valid() || !write_all(file.get(), joined(fields, ":") + "\n" + text.value()).ok() ||
      ::mount(copy.c_str(), path.c_str(), nullptr, MS_BIND, nullptr) != 0)
    return io_error("cannot add the job's account to its copy of " + path);
  return success();
}

}  // namespace

Result<JobMounts> JobMounts::enter(const std::string& hidden, const JobAccount& worker,
                                   const JobAccount& job) {
  if (::unshare(CLONE_NEWNS) != 0 ||
      ::mount(nullptr, "/", nullptr, MS_REC | MS_SLAVE, nullptr) != 0)
    return io_error("cannot create a mount namespace");
  ::umask(022);
  Result<Fd> mapping = make_id_mapping(worker, job);
  if (!mapping.ok()) return mapping.error();
  JobMounts mounts;
  mounts.hidden_ = hidden;
  mounts.job_ = job;
  mounts.mapping_ = std::move(mapping).value();
  constexpr int flags = O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC;
  mounts.on_disk_.reset(::open(hidden.c_str(), flags));
  if (!mounts.on_disk_.valid() ||
      ::mount("gpl", hidden.c_str(), "tmpfs", MS_NOSUID | MS_NODEV, "mode=755") != 0)
    return io_error("cannot hide " + hidden);
  mounts.cover_.reset(::open(hidden.c_str(), flags));
  if (::mkdirat(mounts.cover_.get(), private_directory, 0700) != 0)
    return io_error("cannot hide " + hidden);
  return mounts;
}

/// Returns "" for a path outside the hidden directory.
std::string JobMounts::relative(const std::string& path) const {
  return path.starts_with(hidden_ + "/") ? path.substr(hidden_.size() + 1) : "";
}

Status JobMounts::add(const JobMount& mount) {
  const std::string source = relative(mount.source);
  const std::string target = relative(mount.path);
  if (source.empty() || target.empty() || target.starts_with('.'))
    return Error{Code::denied, "only directories in " + hidden_ + " can be mounted"};
  return mount.kind == JobMount::Kind::overlay
             ? mount_overlay(source, target)
             : attach(source, target, mount.kind == JobMount::Kind::writable);
}

/// Returns a detached mount.
Result<Fd> JobMounts::map_directory(const std::string& path, bool is_writable) const {
  const std::string shown = hidden_ + "/" + path;
  const Fd source = open_beneath(on_disk_.get(), path);
  if (!source.valid() && errno != ENOSYS)
    return io_error("cannot open " + shown + " without following symbolic links");
  constexpr unsigned flags = OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_EMPTY_PATH;
  Fd tree(source.valid() ? ::open_tree(source.get(), "", flags) : -1);
  mount_attr attributes = {};
  attributes.attr_set = MOUNT_ATTR_IDMAP | MOUNT_ATTR_NOSUID | MOUNT_ATTR_NODEV;
  if (!is_writable) attributes.attr_set |= MOUNT_ATTR_RDONLY;
  attributes.propagation = MS_PRIVATE;
  attributes.userns_fd = static_cast<unsigned>(mapping_.get());
  if (!tree.valid() ||
      ::mount_setattr(tree.get(), "", AT_EMPTY_PATH, &attributes, sizeof attributes) != 0)
    return io_error("cannot create an ID-mapped mount of " + shown +
                    ", which needs Linux 5.12 and a file system such as ext4 or XFS");
  return tree;
}

Status JobMounts::attach(const std::string& source, const std::string& target,
                         bool is_writable) const {
  const Result<Fd> tree = map_directory(source, is_writable);
  if (!tree.ok()) return tree.error();
  const Fd point = make_mount_point(cover_, target);
  if (!point.valid() || ::move_mount(tree.value().get(), "", point.get(), "",
                                     MOVE_MOUNT_F_EMPTY_PATH | MOVE_MOUNT_T_EMPTY_PATH) != 0)
    return io_error("cannot mount " + hidden_ + "/" + target);
  return success();
}

/// Before Linux 6.15, the layers have to be attached while the overlay is created.
Status JobMounts::mount_overlay(const std::string& lower, const std::string& upper) const {
  const std::string lower_point = private_directory + std::string("/lower");
  const std::string parent_point = private_directory + std::string("/parent");
  Status mounted = attach(lower, lower_point, false);
  if (mounted.ok()) mounted = attach(parent_of_path(upper), parent_point, true);
  if (mounted.ok()) {
    const Fd below = open_beneath(cover_.get(), lower_point);
    const Fd parent = open_beneath(cover_.get(), parent_point);
    const Fd target = make_mount_point(cover_, upper);
    // The overlay writes with the IDs of its creator, and only the job's IDs are mapped.
    access_files_as(job_.uid, job_.gid);
    const bool is_mounted = mount_layers(below, parent, last_name(upper), target);
    // An overlay that cannot use its scratch directory is mounted read-only.
    if (!is_mounted ||
        ::faccessat(open_beneath(cover_.get(), upper).get(), ".", W_OK, AT_EACCESS) != 0)
      mounted = io_error("cannot mount an overlay on " + hidden_ + "/" + upper);
    access_files_as(0, 0);
    if (is_mounted && !mounted.ok()) detach(upper);
  }
  detach(lower_point);
  detach(parent_point);
  return mounted;
}

/// Also removes the directories of the tmpfs that this leaves empty.
bool JobMounts::detach(const std::string& target) const {
  const auto parent = [&](const std::string& path) {
    return open_beneath(cover_.get(), parent_of_path(path), RESOLVE_NO_XDEV);
  };
  const Fd directory = parent(target);
  if (!directory.valid() || !open_beneath(directory.get(), last_name(target)).valid() ||
      ::umount2((path_of(directory) + "/" + last_name(target)).c_str(),
                MNT_DETACH | UMOUNT_NOFOLLOW) != 0)
    return false;
  for (std::string path = target; !path.empty() && path != private_directory;
       path = parent_of_path(path))
    if (::unlinkat(parent(path).get(), last_name(path).c_str(), AT_REMOVEDIR) != 0) break;
  return true;
}

pid_t JobMounts::remove(const std::string& path) {
  const std::string target = relative(path);
  if (target.empty()) return -1;
  Fd mount = open_beneath(cover_.get(), target);
  struct statfs status = {};
  if (!detach(target) || ::fstatfs(mount.get(), &status) != 0 ||
      status.f_type != OVERLAYFS_SUPER_MAGIC)
    return -1;
  // Whoever closes an overlay last waits for a sync of the whole file system.
  const Result<Pipe> closed = make_pipe();
  const pid_t child = closed.ok() ? ::fork() : -1;
  if (child == 0) {
    close_descriptors_but({mount.get(), closed.value().read.get()});
    (void)read_bytes(closed.value().read.get(), 1);
    ::_exit(0);
  }
  mount.reset();
  return child;
}

Result<Fd> JobMounts::watch_account_entries() {
  // Later mounts of the copies then also reach the namespaces that jobs have created.
  if (::mount(nullptr, "/etc", nullptr, MS_SHARED, nullptr) != 0 &&
      ::mount(nullptr, "/", nullptr, MS_SHARED, nullptr) != 0)
    return io_error("cannot share the mount of /etc with jobs");
  Fd table(::open("/proc/self/mountinfo", O_RDONLY | O_CLOEXEC));
  if (!table.valid()) return io_error("cannot open /proc/self/mountinfo");
  return table;
}

Status JobMounts::add_account_entries() const {
  const std::string gid = std::to_string(job_.gid);
  Status added = add_database_entry(
      "/etc/passwd", hidden_ + "/.passwd",
      {job_.name, "x", std::to_string(job_.uid), gid, "gpl job", job_.home, "/bin/sh"});
  if (!added.ok()) return added;
  return add_database_entry("/etc/group", hidden_ + "/.group", {job_.name, "x", gid, ""});
}

}  // namespace gpl::posix
