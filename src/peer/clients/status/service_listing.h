#pragma once

#include "gpl/core/cluster_state.h"
#include "gpl/wire/client_message.h"

namespace gpl::peer {

/// Adds JobSummary::service to an otherwise complete summary. The task counts become those of one
/// task, because clients display a job with several as an array.
void summarise_service(const ClusterState& state, const JobRecord& job, const wire::JobNotes& notes,
                       Instant now, wire::JobSummary& summary);

}  // namespace gpl::peer
