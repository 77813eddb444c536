#include <fcntl.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <functional>
#include <map>

#include "gpl/core/text.h"
#include "gpl/posix/file.h"
#include "gpl/posix/mount_namespace.h"
#include "gpl/posix/privileges.h"
#include "posix/linux/procfs.h"

namespace gpl::posix {
namespace {

using GraftPath = std::filesystem::path;

Fd hold_directory(const std::string& path) {
  return Fd(::open(path.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
}

/// Refuses the root directory, because its bind would contain a writable copy of a new root.
Fd hold_source(const std::string& path) {
  Fd directory = hold_directory(path);
  struct stat own = {};
  struct stat root = {};
  if (::fstat(directory.get(), &own) != 0 || ::stat("/", &root) != 0 ||
      (own.st_dev == root.st_dev && own.st_ino == root.st_ino))
    directory.reset();
  return directory;
}

bool bind_with_submounts(const std::string& source, const std::string& target) {
  return ::mount(source.c_str(), target.c_str(), nullptr, MS_BIND | MS_REC, nullptr) == 0;
}

bool attach_directory(const Fd& source, const std::string& target) {
  return make_folders(target, 0755).ok() && ::fchdir(source.get()) == 0 &&
         bind_with_submounts(".", target);
}

bool cover_with_tmpfs(const std::string& path) {
  const Fd own(::open("/proc/self/ns/mnt", O_RDONLY | O_CLOEXEC));
  // A process sees a mount on its root directory only after it has entered the namespace again.
  return ::mount("gpl", path.c_str(), "tmpfs", MS_NOSUID | MS_NODEV, "mode=755") == 0 &&
         (path != "/" || ::setns(own.get(), CLONE_NEWNS) == 0);
}

/// Makes it possible to create `point`. Entries that the user cannot reach are left out.
bool replace_parent_of(const GraftPath& point) {
  const GraftPath parent = point.parent_path();
  const Fd real = hold_directory(parent);
  const Result<std::vector<std::string>> names = names_in(open_folder(parent).value_or({}).get());
  errno = EACCES;
  if (!names.ok() || !cover_with_tmpfs(parent) || ::fchdir(real.get()) != 0) return false;
  for (const std::string& name : names.value()) {
    const GraftPath target = parent / name;
    struct stat status = {};
    if (target == point || ::lstat(name.c_str(), &status) != 0) continue;
    if (std::error_code gone; S_ISLNK(status.st_mode)) {
      std::filesystem::copy_symlink(name, target, gone);
      continue;
    }
    const int made =
        S_ISDIR(status.st_mode) ? ::mkdir(target.c_str(), 0) : ::mknod(target.c_str(), S_IFREG, 0);
    if (made != 0 || (!bind_with_submounts(name, target) && errno != EACCES && errno != ENOENT))
      return false;
  }
  return true;
}

bool enter_copy_of_namespace(pid_t view) {
  if (view == 0) return enter_mount_namespace() && keeps_root_on_entry();
  const Fd users(::open(proc_path(view, "ns/user").c_str(), O_RDONLY | O_CLOEXEC));
  const Fd mounts(::open(proc_path(view, "ns/mnt").c_str(), O_RDONLY | O_CLOEXEC));
  // EINVAL means that the process is in this user namespace already.
  return (!users.valid() || ::setns(users.get(), CLONE_NEWUSER) == 0 || errno == EINVAL) &&
         ::setns(mounts.get(), CLONE_NEWNS) == 0 && ::unshare(CLONE_NEWNS) == 0;
}

/// Only a remount works before Linux 5.12, but it would let a supervisor clear a mount's flags.
bool make_read_only(const std::string& path) {
  mount_attr attributes = {};
  attributes.attr_set = MOUNT_ATTR_RDONLY;
  return is_supervisor()
             ? ::mount_setattr(AT_FDCWD, path.c_str(), 0, &attributes, sizeof attributes) == 0
             : ::mount(nullptr, path.c_str(), nullptr,
                       MS_REMOUNT | MS_BIND | MS_RDONLY | MS_NOSUID | MS_NODEV, nullptr) == 0;
}

/// Counts the mounts at and below /proc and /sys. Returns 0 after an error.
std::ptrdiff_t count_kernel_mounts(const Fd& proc) {
  constexpr std::size_t max_table_bytes = std::size_t{64} << 20U;
  const std::string table =
      read_file_at(proc.get(), "self/mountinfo", max_table_bytes).value_or("");
  return std::ranges::count_if(split(table, '\n'), [](std::string_view line) {
    const std::vector<std::string_view> fields = split(line, ' ');
    const std::string point = fields.size() > 4 ? std::string(fields[4]) + "/" : "";
    return point.starts_with("/proc/") || point.starts_with("/sys/");
  });
}

bool mount_graft(const DirectoryGraft& graft, const std::function<void()>& on_new_root) {
  // The parents of the source stand in for the missing parents of the same names.
  GraftPath source = graft.source;
  GraftPath target = graft.target;
  while (target != graft.point && source.filename() == target.filename()) {
    source = source.parent_path();
    target = target.parent_path();
  }
  const Fd directory = hold_source(source);
  std::error_code missing;
  const bool has_point = std::filesystem::is_directory(graft.point, missing);
  const std::string covered =
      has_point ? graft.point : GraftPath(graft.point).parent_path().string();
  std::map<std::string, Fd> kept;
  for (const std::string& path : graft.kept)
    if (path.starts_with(covered + "/") && !(graft.target + "/").starts_with(path + "/"))
      kept[path] = hold_source(path);
  const bool needs_tmpfs = target != covered;
  if (needs_tmpfs && !(has_point ? cover_with_tmpfs(covered) : replace_parent_of(graft.point)))
    return false;
  if (covered == "/") on_new_root();
  if (!attach_directory(directory, target)) return false;
  for (const auto& [path, real] : kept) {
    if (!real.valid()) continue;
    // A link to the real directory would now lead to itself.
    if (std::filesystem::read_symlink(path, missing) == path) ::unlink(path.c_str());
    if (!attach_directory(real, path)) return false;
  }
  // A write to the tmpfs would be lost.
  return !needs_tmpfs || make_read_only(covered);
}

}  // namespace

bool can_create_mounts() {
  if (!check_view_support().ok()) return false;
  const pid_t child = ::fork();
  if (child == 0) ::_exit(enter_copy_of_namespace(0) ? 0 : 1);
  int status = 1;
  while (child > 0 && ::waitpid(child, &status, 0) < 0 && errno == EINTR) {
  }
  return status == 0;
}

bool enter_grafted_namespace(pid_t view, const DirectoryGraft& graft) {
  // Links can lead any path of the graft into /proc or /sys, so the result is checked instead.
  const Fd proc = is_supervisor() ? hold_directory("/proc") : Fd();
  const auto count = [&] { return is_supervisor() ? count_kernel_mounts(proc) : 0; };
  std::ptrdiff_t before = count();
  errno = ENOTSUP;
  // A new root directory lacks the mounts that others had covered.
  if (!check_view_support().ok() || !enter_copy_of_namespace(view) ||
      !mount_graft(graft, [&] { before = count(); }))
    return false;
  if (!is_supervisor() || (before > 0 && count() == before)) return true;
  errno = EPERM;
  return false;
}

}  // namespace gpl::posix
