#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "gpl/core/confinement.h"
#include "gpl/posix/fd.h"

namespace gpl::posix {

/// If this process is in one of the units that systemd delegates for jobs, gpl-helper@.service or
/// gpl-jobs-*.scope, moves it into the subgroup gpl-supervisor and lets `worker` create others.
void enter_supervisor_cgroup(const JobAccount& worker);

/// Takes the text of /proc/self/cgroup. Returns the parent of the process's version 2 cgroup if
/// that is named gpl-supervisor. The worker's own service does not count: systemd 258 cannot
/// restart a service whose cgroup has controllers enabled.
std::optional<std::string> parse_delegated_cgroup(std::string_view text);

/// Enables the controllers in the delegated cgroup, and returns its directory.
std::optional<std::string> prepare_delegated_cgroup();

/// The cgroup of the command that this process supervises. The destructor removes it if it is
/// empty.
class JobCgroup {
 public:
  /// Returns null if the limits cannot be set. Its CPU weight is proportional to `cpus`.
  static std::unique_ptr<JobCgroup> create(const std::string& parent, const ResourceLimits& limits,
                                           int cpus = 1);
  ~JobCgroup();

  /// For Command::cgroup.
  int descriptor() const { return processes_.get(); }
  /// Returns the limit for which the kernel has killed a process or refused a fork.
  std::optional<LimitExceeded> exceeded() const;

 private:
  JobCgroup(std::string path, const ResourceLimits& limits)
      : path_(std::move(path)), limits_(limits) {}

  std::string path_;
  ResourceLimits limits_;
  Fd processes_;
};

}  // namespace gpl::posix
