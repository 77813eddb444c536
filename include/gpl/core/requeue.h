#pragma once

#include "gpl/core/cluster_state.h"

namespace gpl {

/// Whether tasks of this assignment are stopping in order to be queued again.
inline bool is_being_requeued(const JobRecord& job, const PlacedTasks& placed) {
  if (!job.gang) return !placed.requeued->empty();
  return !job.cancelled && job.gang->failure && requests_requeue(*job.gang->failure);
}

}  // namespace gpl
