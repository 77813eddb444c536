#pragma once

#include <sys/types.h>

#include <string>
#include <vector>

#include "gpl/core/result.h"

namespace gpl::posix {

/// Moves this single-threaded process into a new mount namespace, which still receives the
/// machine's later mounts. A process that is neither root nor a supervisor also gets a user
/// namespace that keeps its IDs. Returns false if the system does not allow this.
bool enter_mount_namespace();

/// Succeeds if other processes can use this one's mounts as their Command::view.
Status check_view_support();

/// Tests in a child whether this process could give a command mounts of its own. Blocks.
bool can_create_mounts();

/// Shows a directory at another path. All paths are absolute and normalized.
struct DirectoryGraft {
  std::string source;
  std::string target;
  /// `target` or one of its parents. The mount hides everything below it. If it does not exist, its
  /// own parent is replaced by a read-only directory with the same entries.
  std::string point;
  std::vector<std::string> kept = {};  ///< directories that stay visible at their paths
};
/// Moves this single-threaded process into a copy of the mount namespace of the process `view`, or
/// of its own for 0, and mounts the directory there. Returns false with errno, and the process
/// must then exit. A supervisor relies on /proc and /sys, so it fails if the graft reaches those.
bool enter_grafted_namespace(pid_t view, const DirectoryGraft& graft);

// The following functions are for a process that has entered its own mount namespace.

/// Returns false in a chroot, where a process that joins the namespace would get another root.
bool keeps_root_on_entry();
bool bind_mount(const std::string& source, const std::string& target);
/// Leaves the directory writable if the system refuses.
void mount_read_only(const std::string& directory);
/// Makes `upper` an overlay of `lower`, and creates `scratch`. Both are plain names in the working
/// directory.
bool mount_overlay(const std::string& lower, const char* upper, const char* scratch);
/// Makes the nodes at `paths` unusable, and removes `dri_names` from /dev/dri.
bool hide_device_nodes(const std::vector<std::string>& paths,
                       const std::vector<std::string>& dri_names);

/// In an overlay's upper layer: whether the directory hides the lower one of its name.
bool is_opaque_directory(int directory);
/// Creates the node that hides a path of the lower layer.
bool make_whiteout(const std::string& path);

}  // namespace gpl::posix
