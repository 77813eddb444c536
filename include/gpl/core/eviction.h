#pragma once

#include <optional>
#include <string>
#include <vector>

#include "gpl/core/cluster_state.h"

/// An *eviction* stops a job because its machine or card is drained with a deadline, or is due for
/// maintenance. The worker reports the former by its own clock. The leader proposes the latter,
/// by the clock with which it admits jobs.
namespace gpl {

struct Eviction {
  EvictionCause cause = EvictionCause::drain;
  std::optional<Instant> at = {};  ///< when the stop starts; absent for a drain without a deadline
  std::string by = {};
  friend bool operator==(const Eviction&, const Eviction&) = default;
};

/// Whether the allocation has this card. Every allocation uses the machine, which is "".
bool uses_place(const Allocation& allocation, const std::string& device);
/// The longest time from the first signal until the job's processes are gone.
Duration stop_time_of(const JobDescription& job, const ReplayRules& rules = {});
/// Whether the job's options show that it may be started again.
bool restarts_after_eviction(const JobDescription& job);
/// Whether an eviction would still change anything for this assignment.
bool can_evict(const PlacedTasks& placed);

/// The drain in `offer` that affects the assignment. With a deadline, a preemptible job is due now.
std::optional<Eviction> find_drain(const PeerOffer& offer, const JobDescription& job,
                                   const Allocation& allocation, Instant now);
/// The drain or the maintenance that a running job's owner should know of.
std::optional<Eviction> find_coming_eviction(const ClusterState& state, const PlacedTasks& placed,
                                             Instant now);
/// Returns a text such as "lab2 is draining, and stops it in 10m".
std::string format_eviction(const Eviction& eviction, const std::string& peer, Instant now);

/// Returns the evictions that are due for maintenance. `again_at` is lowered to the next time at
/// which the rules may stop or admit a job.
std::vector<command::Evict> plan_maintenance(const ClusterState& state, Instant now,
                                             std::optional<Instant>& again_at);

}  // namespace gpl
