#pragma once

#include <span>

#include "gpl/core/fair_share.h"

/// The quota that an exclusive job needs, which depends on its machines.
namespace gpl {

/// Counts `cpus` for every node, so that any mix of such machines and smaller ones is covered.
ResourceAmounts exclusive_demand_of(const JobDescription& job, int cpus);

/// The demand on the smallest machines that could run an exclusive job. Otherwise `demand_of`.
ResourceAmounts least_demand_of(const ClusterState& state, const JobDescription& job,
                                std::span<const RefusedBy> refusals = {});

}  // namespace gpl
