#pragma once

#include <string>

#include "gpl/jobspec/job_request.h"

namespace gpl::jobspec {

/// Applies --array, --each-line and a grid. After an error, `faulty` names the option.
Status read_tasks(const cli::ParsedOptions& options, JobRequest& asked, std::string& faulty);

}  // namespace gpl::jobspec
