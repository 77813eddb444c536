#pragma once

#include "gpl/core/cluster_state.h"

namespace gpl {

/// Whether tasks of this assignment are stopping in order to be queued again.
inline bool is_being_requeued(const JobRecord& job, const PlacedTasks& placed) {
  const GangTry* gang = job.gang_at(placed.tasks.front().first);
  if (gang == nullptr) return !placed.requeued->empty();
  return !job.cancelled && !*gang->is_cancelled && gang->failure &&
         requests_requeue(*gang->failure);
}

}  // namespace gpl
