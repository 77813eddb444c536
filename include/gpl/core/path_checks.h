#pragma once

#include <cstdint>
#include <map>
#include <memory>

#include "gpl/core/cluster_state.h"

/// A job with --worker-data or a shared directory normally finds its machine by trial. A trial must
/// not cost another job its work, so a worker with jobs that could be stopped checks the paths of
/// queued jobs in advance, and reports the results in PeerOffer::path_checks.
namespace gpl {

/// One queued job for each distinct set of paths, by PathCheck::digest.
using JobsByPaths = std::map<std::uint64_t, std::shared_ptr<const JobDescription>>;
/// Empty unless a preemptible job waits, or the peer has a preemptible assignment or one past its
/// GPU idle limit.
JobsByPaths paths_to_check(const ClusterState& state, PeerId peer, Instant now);

/// Whether the peer has reported that it lacks a path of the job.
bool lacks_paths(const PeerOffer& offer, const JobRecord& job);

/// Whether jobs on the peer may be stopped for `waiter`. False until its paths were found there.
bool may_stop_for(const ClusterState& state, const JobRecord& waiter, PeerId peer);

}  // namespace gpl
