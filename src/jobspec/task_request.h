#pragma once

#include <string>

#include "gpl/jobspec/job_request.h"

namespace gpl::jobspec {

/// Applies --array and --each-line to the request. After an error, `faulty` names the option.
Status read_tasks(const cli::ParsedOptions& options, JobRequest& asked, std::string& faulty);

}  // namespace gpl::jobspec
