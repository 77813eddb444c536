#pragma once

#include <optional>

#include "gpl/core/id.h"
#include "gpl/core/result.h"

namespace gpl::client {

/// Requeues the batch script to which this process belongs, without a connection to a peer. Returns
/// nothing if the arguments name other tasks: send wire::RequeueJob then. The process ignores
/// SIGTERM afterwards, so that it can report its success.
std::optional<Status> requeue_own_attempt(JobId job, std::optional<TaskRange> tasks, bool holds);

}  // namespace gpl::client
