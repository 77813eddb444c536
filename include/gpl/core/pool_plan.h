#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "gpl/core/cluster_state.h"

namespace gpl {

struct PoolPlan {
  std::uint32_t to_request = 0;
  std::vector<std::uint64_t> to_release;  ///< numbers of allocations
  /// Workers that must stay although they may be idle: for --min, or for a queued job.
  std::set<PeerId> to_keep;
};

/// The scaling policy. Packs the front of the queue onto free resources, then onto allocations that
/// are already requested, and then onto new ones. Returns a plan for each pool, by its ID. Pools
/// are planned together, so two of them never grow for the same task.
std::map<std::uint64_t, PoolPlan> plan_pools(const ClusterState& state, Instant now);

}  // namespace gpl
