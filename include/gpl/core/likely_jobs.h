#pragma once

#include <cstddef>
#include <vector>

#include "gpl/core/cluster_state.h"

namespace gpl {

inline constexpr std::size_t max_likely_jobs = 4;

/// Predicts the GPU jobs that the peer runs next, in order, so that it can prefetch their files.
///
/// Jobs that were assigned ahead come first, and a machine with the role worker gets no others.
/// The front of the queue is dealt to the cluster's busy GPU assignments, two tasks to each,
/// beginning with the one that should end first. Peers with the same state therefore choose
/// different tasks. The cost does not depend on the length of the queue.
std::vector<JobId> likely_next_jobs(const ClusterState& state, PeerId peer, Instant now);

}  // namespace gpl
