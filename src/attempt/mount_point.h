#pragma once

#include <string>

#include "gpl/attempt/guard_runner.h"
#include "gpl/posix/fd.h"

/// Directories that exist only so that jobs can mount on them. See docs/internals/projects.md.
/// Paths are absolute and normalized. Their use can wait for a hung mount.
namespace gpl::attempt {

/// Returns the first directory on the way to `path` that is missing, cannot be entered or is only
/// a mount point. Returns "" if `path` is a real directory.
std::string first_missing_directory(const std::string& path);

/// Whether another account could remove `point`, and with it a mount there. That holds for its own
/// mount points. With `is_isolated`, it also holds below any entry of its own in a directory that
/// everybody can write to.
bool is_foreign_mount_point(const std::string& point, bool is_isolated);

/// Removes the mount points on the way to `path` that no job uses.
void remove_mount_points(const std::string& path);
/// The same in a child of this single-threaded process, for a guard that was killed. Does not wait.
void remove_mount_points_later(GuardFamily& family, const std::string& path);

/// Keeps a mount point in existence.
class MountPoint {
 public:
  /// Creates `path` and its parents, if this user can. Leaves a real directory alone.
  explicit MountPoint(std::string path);
  MountPoint(const MountPoint&) = delete;
  MountPoint& operator=(const MountPoint&) = delete;
  ~MountPoint();

 private:
  std::string path_;
  std::string claim_;
  posix::Fd lock_;
};

}  // namespace gpl::attempt
