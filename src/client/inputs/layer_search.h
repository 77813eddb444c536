#pragma once

#include "gpl/artifact/withheld_list.h"
#include "gpl/client/session.h"
#include "gpl/core/job.h"

namespace gpl::client {

/// Sets the layers of the input from the descriptions of its job and of the jobs that this
/// continues.
Status find_layers(Session& session, JobInput& input, const wire::JobSummary& producer);

/// Returns what was withheld from the producer below the input's path, with the paths that it has
/// in an input of another name. Requires `find_layers`.
Result<std::vector<artifact::WithheldRow>> find_withheld(Session& session, const JobInput& input);

}  // namespace gpl::client
