#pragma once

#include <string>
#include <vector>

#include "gpl/probe/lock_file.h"
#include "gpl/probe/python_env.h"

/// Which packages of uv.lock a job needs, and how an installed environment compares with that.
namespace gpl::client {

struct UvRunOptions {
  std::vector<std::string> selection;  ///< the options that choose packages, as --NAME[=VALUE]
  bool syncs_project = false;          ///< it is a `uv run` that would bring .venv up to date
  bool is_editable = true;
  bool is_exact = false;  ///< it would remove the packages that it does not select
};
UvRunOptions read_uv_run(const std::vector<std::string>& command);

/// Returns null for a workspace without a root project.
const probe::LockedPackage* root_project_of(const probe::LockFile& lock);

/// A project, and the part of it that a command selects.
struct UvProject {
  std::string directory;  ///< of the lock file
  probe::LockFile lock;
  std::vector<std::string> selection;  ///< as in UvRunOptions
  std::string python;                  ///< the pinned version, or ""

  /// The project or member that is selected, or null.
  const probe::LockedPackage* selected_package() const;
};

struct LockComparison {
  std::vector<std::string> missing;   ///< required, and absent or installed in another version
  std::vector<std::string> unlisted;  ///< installed, and not in the lock file
  std::vector<std::string> options;   ///< select the further extras and groups that are installed
  /// They may conflict, or have packages only for some platforms.
  std::vector<std::string> undecided_extras;
  std::vector<std::string> not_kept;  ///< a build with `options` omits or changes them
  // Only from compare_as_uv_run:
  std::vector<std::string> outdated_builds;  ///< editable packages that uv would build again
  std::string complaint;                     ///< why the comparison is incomplete
};

/// Reads the lock file, and counts only the packages that every platform needs. This serves where
/// uv cannot: for workers of another platform, and on a machine without uv.
LockComparison compare_with_lock(const UvProject& project, const probe::LocalPython& python);

/// Returns LockComparison::unlisted for these installed packages.
std::vector<std::string> unlisted_packages(const probe::LockFile& lock,
                                           std::vector<std::string> names);

}  // namespace gpl::client
