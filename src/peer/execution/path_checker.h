#pragma once

#include <functional>
#include <utility>
#include <vector>

#include "gpl/core/cluster_state.h"
#include "peer/base/pool.h"

namespace gpl::peer {

/// Performs the checks of gpl/core/path_checks.h on the pool. Used on the loop's thread.
class PathChecker {
 public:
  PathChecker(Pool& pool, std::function<void()> on_change)
      : pool_(pool), on_change_(std::move(on_change)) {}

  /// Starts a round of checks, unless one is still running.
  void poll(const ClusterState& state, PeerId self, bool isolates_jobs);
  const std::vector<PathCheck>& results() const { return results_; }

 private:
  Pool& pool_;
  std::function<void()> on_change_;
  std::vector<PathCheck> results_;
  bool is_checking_ = false;
  Ticket ticket_;
};

}  // namespace gpl::peer
