#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "gpl/core/confinement.h"
#include "gpl/posix/fd.h"

namespace gpl::posix {

/// Takes the text of /proc/self/cgroup. Returns the parent of the process's version 2 cgroup if
/// that is named gpl-supervisor, as DelegateSubgroup= of the units arranges. gpl does not move
/// itself into such a subgroup: systemd could then not restart the unit while jobs run.
std::optional<std::string> parse_delegated_cgroup(std::string_view text);

/// Enables the memory and pids controllers in the delegated cgroup, and returns its directory.
std::optional<std::string> prepare_delegated_cgroup();

/// The cgroup of the command that this process supervises. The destructor removes it if it is
/// empty.
class JobCgroup {
 public:
  /// Returns null if the limits cannot be set.
  static std::unique_ptr<JobCgroup> create(const std::string& parent, const ResourceLimits& limits);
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
