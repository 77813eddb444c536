#pragma once

#include <string_view>

#include "gpl/core/access_rule.h"
#include "gpl/core/cluster_state.h"

/// Relates jobs to access rules.
namespace gpl {

Claimant claimant_of(const JobDescription& job, std::string_view person,
                     const ReplayRules& rules = {});
Claimant claimant_of(const JobRecord& job);

/// The worst access among the allocation's cards, or that to the machine if it has none.
Access access_to(const AccessRules& rules, const Allocation& allocation, const Claimant& claimant,
                 Instant now);

/// Returns a requirement for which `judge` applies the access rules.
Requirement with_claimant(Requirement requirement, Claimant claimant);
/// Like `asked_in_cluster`, with the job's claimant if the cluster has rules.
Requirement asked_by(const ClusterState& state, const JobRecord& job);

}  // namespace gpl
