#pragma once

#include <cstdint>
#include <optional>

#include "gpl/core/cluster_state.h"
#include "gpl/core/fit.h"

namespace gpl {

/// A worker that a pool has not started yet. It is a copy of the pool's sample. Without a sample,
/// it satisfies every requirement that the pool's options do not rule out.
class FutureWorker {
 public:
  explicit FutureWorker(const PoolRecord& pool);

  /// `asked` comes from `asked_in_cluster`.
  Fit fit(const Requirement& asked, const std::optional<Duration>& time_limit, Instant now) const;
  /// Requires that `fit` found this placement.
  void take(JobId job, const Requirement& asked, const Placement& placement);

 private:
  const PoolRecord* pool_;
  PeerView view_;
  std::uint64_t gpus_taken_ = 0;  ///< only without a sample
};

/// The reason for a job whose time limit exceeds `available`.
Reason lack_of_time(Duration limit, Duration available);

/// Whether the allocation is expected to bring a worker that has not offered its resources yet.
inline bool is_awaited(const PoolAllocation& allocation) {
  return !allocation.has_started && !allocation.is_released;
}

}  // namespace gpl
