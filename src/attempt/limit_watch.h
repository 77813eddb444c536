#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "gpl/core/confinement.h"
#include "gpl/posix/job_cgroup.h"

namespace gpl::attempt {

/// Detects that the processes below a guard exceed their limits. It uses a cgroup if the limits are
/// enforced and one is delegated, and otherwise samples /proc. It lives for one attempt, and
/// reports each limit at most once. While they exceed their memory, they are the OOM killer's first
/// victims.
class LimitWatch {
 public:
  LimitWatch() = default;
  LimitWatch(const ResourceLimits& limits, int cpus);

  /// For posix::Command::cgroup.
  int cgroup() const { return cgroup_ ? cgroup_->descriptor() : -1; }
  /// When `poll` has work to do, by posix::awake_clock.
  std::optional<std::int64_t> due_at_ms() const { return due_at_ms_; }
  std::optional<LimitExceeded> poll();
  /// Checks at once whether the kernel has enforced a limit.
  std::optional<LimitExceeded> poll_cgroup();

 private:
  std::optional<LimitExceeded> sample();
  void schedule(std::int64_t least_ms);

  ResourceLimits limits_;  ///< those that are still watched
  std::unique_ptr<posix::JobCgroup> cgroup_;
  std::optional<std::int64_t> due_at_ms_;
  std::uint64_t excess_bytes_ = 0;  ///< the previous sample, if it was above the limit
  bool has_reported_memory_ = false;
};

}  // namespace gpl::attempt
