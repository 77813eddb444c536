#pragma once

#include <string>

#include "gpl/jobspec/job_request.h"

namespace gpl::jobspec {

/// Reads --each-file or --chunk, with --array and --skip-existing. `faulty` is as in
/// `read_options`.
Status read_file_tasks(const cli::ParsedOptions& options, JobRequest& request, std::string& faulty);

}  // namespace gpl::jobspec
