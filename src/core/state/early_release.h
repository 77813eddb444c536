#pragma once

/// The conditions under which a worker proposes command::FreeResources.

#include <cstddef>

#include "gpl/core/cluster_state.h"

namespace gpl {

/// Small results are durable by then, and so need no further log entry.
inline constexpr Duration release_delay = milliseconds(20);
/// Jobs must not produce results faster than the machine can store them.
inline constexpr std::ptrdiff_t max_unsaved_per_card = 2;

/// Whether the outcome lets more GPU work of this job or its pipeline start. That work would lose
/// its turn to a later job if the cards were free first.
bool has_gpu_successor(const ClusterState& state, const JobRecord& job, const Outcome& outcome);

}  // namespace gpl
