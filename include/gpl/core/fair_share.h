#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/cluster_state.h"
#include "gpl/core/owner.h"

/// Relates jobs to the accounts of people.
namespace gpl {

/// See core/owner.h. Every version of a service counts for the service's owner.
std::string_view person_of(const JobRecord& job);
QueueName queue_of(const JobRecord& job);
/// The name for messages and tables.
std::string format_person(std::string_view person);

ResourceAmounts amounts_of(const Allocation& allocation);
/// The resources that one task needs, or all required nodes of a gang.
ResourceAmounts demand_of(const JobDescription& job);

/// The person for whom a new job counts. The result points into the arguments.
std::string_view person_of(const ClusterState& state, const Submitter& submitter,
                           const JobDescription& job);
/// Gives the job the time limit and the memory that it does not name. Returns a sentence for the
/// submitter, or "" if nothing was added.
std::string apply_defaults(const Quota& quota, JobDescription& job);
/// Returns Code::denied if a job with this time limit exceeds the person's maximum.
Status check_max_time(const Quota& quota, std::string_view person,
                      const std::optional<Duration>& limit);
/// Returns Code::denied if the job alone exceeds a cap of its owner.
Status check_fits_quota(const ClusterState& state, const Submitter& submitter,
                        const JobDescription& job);

/// The first placeable jobs, in the order in which they would start if all of them fitted now.
std::vector<JobId> queue_order(const ClusterState& state, Instant now, std::size_t max_count);
/// The number of jobs ahead of a placeable job in that order, counted up to `max_count`.
std::size_t count_jobs_ahead(const ClusterState& state, const JobRecord& job, Instant now,
                             std::size_t max_count);

/// Names the cap that keeps the job's next task from starting. Returns "" if there is none.
std::string format_quota_wait(const ClusterState& state, const JobRecord& job);
/// Names a queue that goes before the job's own. Returns "" if there is none.
std::string format_share_wait(const ClusterState& state, const JobRecord& job, Instant now);

}  // namespace gpl
