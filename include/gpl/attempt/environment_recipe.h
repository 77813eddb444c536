#pragma once

#include <map>
#include <string>

#include "gpl/core/locked_environment.h"
#include "gpl/probe/lock_file.h"

namespace gpl::attempt {

/// A project's description of its locked environment. The client and the build both read it.
struct EnvironmentRecipe {
  probe::LockFile lock;
  /// The files that gpl adds, by relative path. They replace editable installs, and import those
  /// packages from the directory in GPL_FOLDER.
  std::map<std::string, std::string> site_files;
  std::map<std::string, std::string> scripts;
  std::string digest;  ///< of the project's files

  /// The first half of LockedEnvironment::key. A build checks it, because the files may have
  /// changed since the client read them.
  std::string key_prefix(const LockedEnvironment& locked) const;
};

/// `directory` is the job's. Fails if the lock file is missing or exceeds max_lock_file_bytes.
Result<EnvironmentRecipe> read_recipe(const std::string& directory,
                                      const LockedEnvironment& locked);

/// The path of a local package relative to the job's directory, unless it is absolute.
std::string path_in_job(const LockedEnvironment& locked, const std::string& path);

}  // namespace gpl::attempt
