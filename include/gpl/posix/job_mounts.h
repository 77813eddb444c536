#pragma once

#include <string>

#include "gpl/core/confinement.h"
#include "gpl/core/result.h"
#include "gpl/posix/fd.h"

namespace gpl::posix {

/// A directory of the worker that isolated jobs see. It is an ID-mapped mount: its files belong to
/// the worker on disk, and to the job's account in the mount.
struct JobMount {
  enum class Kind { read_only, writable, overlay };
  /// An overlay creates this directory beside `path`.
  static constexpr const char* overlay_scratch = "overlay";

  Kind kind = Kind::read_only;
  std::string path;    ///< where jobs see it; on disk, the upper layer of an overlay
  std::string source;  ///< the directory on disk; the lower layer of an overlay
  friend bool operator==(const JobMount&, const JobMount&) = default;
};

/// The mount namespace of a single-threaded root process. The worker's directory appears empty in
/// it, except for the mounts that are added.
///
/// The worker controls everything in its directory and is not trusted, so no path is resolved
/// through a symbolic link or to a place outside it.
class JobMounts {
 public:
  /// Moves the calling process into a new namespace that hides the directory `hidden`.
  static Result<JobMounts> enter(const std::string& hidden, const JobAccount& worker,
                                 const JobAccount& job);

  /// Both paths must be absolute and below the hidden directory. Mounts cannot be nested.
  Status add(const JobMount& mount);
  /// Returns a child that waits for the sync with which an overlay ends, or -1.
  pid_t remove(const std::string& path);
  /// Adds the job's account to this namespace's copies of /etc/passwd and /etc/group. A program
  /// that replaces one of those files, as useradd does, unmounts its copy. Call this again then.
  Status add_account_entries() const;
  /// Returns a descriptor that reports POLLPRI when that may have happened.
  static Result<Fd> watch_account_entries();

 private:
  std::string relative(const std::string& path) const;
  Result<Fd> map_directory(const std::string& path, bool is_writable) const;
  Status attach(const std::string& source, const std::string& target, bool is_writable) const;
  Status mount_overlay(const std::string& lower, const std::string& upper) const;
  bool detach(const std::string& target) const;

  std::string hidden_;
  JobAccount job_;
  Fd on_disk_;  ///< the hidden directory
  Fd cover_;    ///< the tmpfs over it
  Fd mapping_;
};

}  // namespace gpl::posix
