#pragma once

#include <optional>
#include <vector>

#include "gpl/core/cluster_state.h"
#include "gpl/core/explain.h"

namespace gpl {

/// `answers` has one entry for each of ClusterState::peers. Rules out the ephemeral workers that
/// end too soon, and appends an answer for each pool. `job` is null before it is submitted.
void add_pool_answers(const ClusterState& state, const Requirement& asked,
                      const std::optional<Duration>& time_limit, const JobRecord* job, Instant now,
                      std::vector<PeerAnswer>& answers);

/// Returns nothing unless the job fits a pool that has fewer workers than its limit.
std::optional<Wait> wait_for_pool(const ClusterState& state, const JobRecord& job, Instant now);

}  // namespace gpl
