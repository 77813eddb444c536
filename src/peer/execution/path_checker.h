#pragma once

#include <cstdint>
#include <functional>
#include <future>
#include <map>
#include <utility>
#include <vector>

#include "gpl/core/cluster_state.h"
#include "gpl/posix/loop.h"

namespace gpl::peer {

/// Performs the checks of gpl/core/path_checks.h on detached threads, because a file server can
/// hang. Used on the loop's thread.
class PathChecker {
 public:
  PathChecker(posix::Loop& loop, std::function<void()> on_change)
      : loop_(loop), on_change_(std::move(on_change)) {}

  /// Starts a check for each set of paths that has none running.
  void poll(const ClusterState& state, PeerId self, bool isolates_jobs);
  const std::vector<PathCheck>& results() const { return results_; }

 private:
  struct Check {
    std::future<bool> is_missing;
    Moment deadline;  ///< from then on, the paths count as missing until the check returns
  };

  void collect();

  posix::Loop& loop_;
  std::function<void()> on_change_;
  std::vector<PathCheck> results_;
  std::vector<std::uint64_t> wanted_;  ///< digests
  std::map<std::uint64_t, Check> running_;
  posix::Timer collection_;
};

}  // namespace gpl::peer
