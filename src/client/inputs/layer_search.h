#pragma once

#include "gpl/client/session.h"
#include "gpl/core/job.h"

namespace gpl::client {

/// Sets the layers of the input from the descriptions of its job and of the jobs that this
/// continues.
Status find_layers(Session& session, JobInput& input, const wire::JobSummary& producer);

}  // namespace gpl::client
