#pragma once

#include <vector>

#include "gpl/core/cluster_state.h"

/// A job with --worker-data finds its data by trial: a peer that lacks it refuses the job.
namespace gpl {

/// Whether the job has --worker-data, and `peer` has refused it permanently.
bool lacks_worker_data(const JobRecord& job, PeerId peer);

/// The peers that could run the job and may have its data, even if they are unavailable now.
std::vector<PeerId> possible_data_holders(const ClusterState& state, const JobRecord& job,
                                          Instant now);

/// Whether the job should wait instead of returning to a peer that has refused it.
bool may_find_data_elsewhere(const ClusterState& state, const JobRecord& job, Instant now);

}  // namespace gpl
