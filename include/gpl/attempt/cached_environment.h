#pragma once

#include <string>
#include <vector>

#include "gpl/core/held_attempts.h"
#include "gpl/core/locked_environment.h"

namespace gpl::attempt {

/// Adds this process's compiler settings, which its builds inherit, to the key. For a GPU job it
/// adds the GPU compilers too, and waits for the disk.
LockedEnvironment with_own_toolchain(LockedEnvironment locked);

/// The place of a locked environment in its owner's JobCache. The caller holds the cache's lock.
/// `is_complete`, `last_error` and `build` wait for the disk.
class CachedEnvironment {
 public:
  CachedEnvironment(const std::string& cache_directory, LockedEnvironment locked);

  /// Of its directory in the cache.
  static std::string name_of(const LockedEnvironment& locked);

  const std::string& root() const { return root_; }  ///< sys.prefix
  /// Whether a build has finished, and its interpreter still exists.
  bool is_complete() const;
  /// The error of the last build in one line, or "".
  std::string last_error() const;

  /// Runs uv or pixi on the project in `job_directory`, unless the environment is complete. Waits
  /// for a build by another process. `variables` are "NAME=VALUE" entries. Unless `is_quiet`, the
  /// tool's output goes to standard error. This runs the project's code, so a peer never calls it.
  Status build(const std::string& job_directory, std::vector<std::string> variables,
               bool is_quiet) const;

  /// Makes the attempt run in this environment, as it would in one that was transferred.
  void apply_to(AttemptOrder& order) const;

 private:
  Status install(const std::string& job_directory, std::vector<std::string> variables,
                 bool is_quiet) const;
  Status seal(int directory) const;

  LockedEnvironment locked_;
  std::string directory_;
  std::string root_;
};

}  // namespace gpl::attempt
