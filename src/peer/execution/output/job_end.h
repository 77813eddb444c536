#pragma once

#include <optional>

#include "gpl/core/attempt.h"
#include "gpl/core/cluster_state.h"
#include "gpl/core/id.h"
#include "gpl/wire/client_message.h"
#include "peer/storage/local_attempts.h"

namespace gpl::peer {

/// Whether the ended attempt's output files are durable, or have failed to become so. Its outcome
/// must not be sent before that. `job` is null if this peer does not know the job.
bool are_files_settled(const LocalAttempt& attempt, const JobRecord* job);

/// Returns the outcome of the lowest-numbered failed task among `tasks`, or that of the last task
/// if none failed.
wire::JobEnded end_of(const ClusterState& state, JobId job, std::optional<TaskRange> tasks = {});

}  // namespace gpl::peer
