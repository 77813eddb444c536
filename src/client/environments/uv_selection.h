#pragma once

#include <string>
#include <vector>

#include "gpl/probe/lock_file.h"

/// Which packages of uv.lock a job needs, and how an installed environment compares with that.
namespace gpl::client {

struct UvRunOptions {
  std::vector<std::string> selection;  ///< the options that choose packages, as --NAME[=VALUE]
  bool syncs_project = false;          ///< it is a `uv run` that would bring .venv up to date
};
UvRunOptions read_uv_run(const std::vector<std::string>& command);

/// Returns null for a workspace without a root project.
const probe::LockedPackage* root_project_of(const probe::LockFile& lock);

struct LockComparison {
  /// Required and not installed. Those of only some platforms do not count.
  std::vector<std::string> missing;
  std::vector<std::string> unlisted;  ///< installed, and not in the lock file
  std::vector<std::string> options;   ///< select the further extras and groups that are installed
  std::string complaint;              ///< uv's, about the selection
  std::string outdated_build;         ///< describes an editable package that uv would build again
};
/// For a machine without uv: the locked packages, as "NAME VERSION", that are installed in a
/// version which no selection has. `installed` is a LocalPython::package_list.
std::vector<std::string> other_versions(const probe::LockFile& lock, std::string_view installed);

/// `project` is the directory of the lock file.
LockComparison compare_with_lock(const probe::LockFile& lock, const std::string& project,
                                 const std::vector<std::string>& selection,
                                 const std::vector<std::string>& installed);

}  // namespace gpl::client
