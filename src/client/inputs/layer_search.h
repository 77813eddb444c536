#pragma once

#include "gpl/client/session.h"
#include "gpl/core/job.h"

namespace gpl::client {

/// Sets the layers of the input, and those that it omits, from the descriptions of its job and of
/// the jobs that this continues. `has_earlier_tasks`: see DataWish.
Status find_layers(Session& session, JobInput& input, bool has_earlier_tasks);

}  // namespace gpl::client
