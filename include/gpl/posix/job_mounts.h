#pragma once

#include <sys/types.h>

#include <functional>
#include <string>
#include <vector>

#include "gpl/core/confinement.h"
#include "gpl/core/result.h"
#include "gpl/posix/fd.h"

namespace gpl::posix {

/// What an isolated job sees of the worker's directory. The directories that it gets are ID-mapped
/// mounts: their files belong to the worker on disk, and to the job's account in the mount.
struct JobMounts {
  struct Directory {
    std::string path;
    bool is_writable = false;
    std::string source = {};  ///< empty: the same as `path`
  };
  /// `parent`/`upper` becomes an overlay of `lower`. `scratch` is created beside it.
  struct Overlay {
    std::string lower;  ///< empty: no overlay
    std::string parent;
    std::string upper;
    std::string scratch;
  };
  JobAccount account;
  std::string hidden;  ///< appears empty, except for the directories below
  std::vector<Directory> directories = {};
  Overlay overlay = {};
  bool adds_account = false;  ///< to the job's copies of /etc/passwd and /etc/group
};

/// Moves the calling thread into a new mount namespace with these mounts. Requires is_privileged().
Status enter_job_mounts(const JobMounts& mounts);
/// Runs `work` in a temporary thread that has these mounts, and waits for it.
Status run_with_job_mounts(const JobMounts& mounts, const std::function<void()>& work);

Fd mount_namespace_of(pid_t process);
/// Replaces the mounts `before` with `after` in a namespace that `enter_job_mounts` created.
Status replace_job_mounts(int mount_namespace, const JobAccount& account,
                          const std::vector<JobMounts::Directory>& before,
                          const std::vector<JobMounts::Directory>& after);

}  // namespace gpl::posix
