#pragma once

#include <string>
#include <vector>

#include "gpl/core/cluster_state.h"

/// A job with --worker-data finds its data by trial: a peer that lacks it refuses the job. A job
/// with a lock file finds uv or pixi in the same way.
namespace gpl {

/// Returns the names of the peers that have refused a job with --worker-data; "" if there are none.
std::string peers_without_data(const ClusterState& state, const JobRecord& job);

/// The peers that could run the job and may have its data. Unavailable peers count only for
/// --worker-data.
std::vector<PeerId> possible_data_holders(const ClusterState& state, const JobRecord& job,
                                          Instant now);

/// Whether the job should wait instead of returning to a peer that has refused it.
bool may_find_data_elsewhere(const ClusterState& state, const JobRecord& job, Instant now);

/// Whether an assignment to `peer` ends the search, whatever the reason for the refusals was.
bool is_last_resort(const ClusterState& state, const JobRecord& job, PeerId peer, Instant now);

/// The message of a peer that lacks one of the job's programs, or "".
std::string missing_program(const JobRecord& job);

}  // namespace gpl
