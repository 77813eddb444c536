#pragma once

#include <cstdint>
#include <set>
#include <vector>

#include "core/place/search.h"
#include "gpl/core/cluster_state.h"
#include "gpl/core/command.h"

/// Short jobs wait on a worker for the allocation of a similar job, so that they share the syncs of
/// their assignment, their outcome and its report. See docs/internals/scheduler.md.
namespace gpl {

/// Whether `job` may wait in the slot that `holder` has. The state machine applies this rule.
bool can_share_slot(const JobRecord& holder, const JobRecord& job);

/// Whether a queued job might get the resources of a slot on `peer` before `job` does: one of
/// another person, or one in front of `place`. The jobs in `assigned` count as not queued.
bool has_rival(const ClusterState& state, const JobRecord& job, const QueuePlace& place,
               PeerId peer, Instant now, const std::set<JobId>& assigned = {});

/// Fills the slots of the first queued jobs. Requires a complete pass, which has made `places`.
std::vector<command::PlaceAhead> plan_ahead(const ClusterState& state, Instant now, Search& search,
                                            const std::vector<command::Place>& places);

/// A slot has no known end, so the access rules must admit its owner without a time limit.
bool may_extend_slot(const AccessRules& rules, const Allocation& allocation, const JobRecord& job,
                     Instant now);

}  // namespace gpl
