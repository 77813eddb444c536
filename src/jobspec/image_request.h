#pragma once

#include "gpl/jobspec/job_request.h"

namespace gpl::jobspec {

/// Reads --image. A local file is added to the job's data, unless the job has --no-stage.
Status read_image(const cli::ParsedOptions& options, JobRequest& asked);

}  // namespace gpl::jobspec
