#include "core/place/exclusive_demand.h"

#include <algorithm>
#include <map>

#include "gpl/core/fit.h"
#include "gpl/core/scheduler.h"

namespace gpl {

ResourceAmounts exclusive_demand_of(const JobDescription& job, int cpus) {
  ResourceAmounts demand = demand_of(job);
  demand.cpus = least_peers(job.shape) * static_cast<std::uint64_t>(std::max(cpus, 1));
  return demand;
}

ResourceAmounts least_demand_of(const ClusterState& state, const JobDescription& job,
                                std::span<const RefusedBy> refusals) {
  if (!*job.requirement.is_exclusive) return demand_of(job);
  std::multimap<int, PeerId> by_size;
  for (const PeerId id : state.peers())
    if (!refuses_permanently(refusals, id))
      by_size.emplace(state.find_peer(id)->offer.host.cpus, id);
  const Requirement requirement = asked_in_cluster(job.requirement);
  std::uint32_t missing = least_peers(job.shape);
  for (const auto& [cpus, id] : by_size)
    if (judge(requirement, state.view_of(id), state.find_peer(id)->reported_at).will_fit() &&
        --missing == 0)
      return exclusive_demand_of(job, cpus);
  return demand_of(job);
}

}  // namespace gpl
