#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "gpl/core/confinement.h"
#include "gpl/core/job.h"
#include "gpl/core/result.h"
#include "gpl/posix/fd.h"

/// Each owner has one cache directory on a machine, STATE/caches/OWNER/files. All attempts of that
/// owner get it at that path in GPL_CACHE_DIR, also when they are isolated or in a container. If it
/// cannot be created, as on a full disk, an attempt runs without the variable.
///
/// The rules of eviction, which cache_eviction.h implements:
/// - Nothing is evicted while the owner has an attempt or a warm interpreter on the machine. They
///   hold a shared lock on STATE/caches/OWNER. Anything can go between two attempts.
/// - The exception is an environment with the file `pinned_marker`. Its users hold a shared lock on
///   STATE/caches/OWNER/users/NAME, and only they keep it.
/// - The unit is an entry of the directory, or of its subdirectory `environments`. A unit vanishes
///   in one rename, so a marker of its completeness must be inside it.
/// - The least recently used unit goes first, by the latest access or change of anything in it.
namespace gpl::attempt {

inline constexpr const char* caches_directory = "caches";
inline constexpr const char* cache_files_directory = "files";
inline constexpr const char* cache_environments_directory = "environments";
inline constexpr const char* pinned_marker = "pinned-by-users";

/// Calls flock(2) on the users' file of an environment in the directory `owner`. The descriptor is
/// invalid if that fails.
posix::Fd lock_environment(int owner, const std::string& name, int operation);

/// The key of an attempt's cache. `isolation` is null if it has none.
std::string cache_key(const Submitter& owner, const Isolation* isolation);

/// An owner's open cache directory. The attempts of one process share it, in one thread.
class JobCache {
 public:
  using Registry = std::map<std::string, std::weak_ptr<JobCache>>;

  /// Returns the entry of `registry`, or opens the directory and creates it if necessary.
  static Result<std::shared_ptr<JobCache>> open(const std::string& state_directory,
                                                const std::string& owner_key, Registry& registry);
  /// Opens a cache that no attempt shares, and waits for its lock and for that of an environment.
  static Result<std::shared_ptr<JobCache>> open_locked(const std::string& state_directory,
                                                       const std::string& owner_key,
                                                       const std::string& environment);

  /// Prevents eviction until all copies of `descriptor` are closed. Returns false during the moment
  /// in which a unit is renamed.
  bool try_lock();
  int descriptor() const { return lock_.get(); }
  const std::string& path() const { return path_; }

  /// Adds GPL_CACHE_DIR and the compilers' variables to "NAME=VALUE" entries that are ordered by
  /// name. The user's own values stay.
  void add_variables(std::vector<std::string>& environment) const;

 private:
  posix::Fd lock_;
  posix::Fd environment_lock_;
  std::string path_;
  bool is_locked_ = false;
  bool suits_compilers_ = false;
};

}  // namespace gpl::attempt
