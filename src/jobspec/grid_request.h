#pragma once

#include <string>

#include "gpl/jobspec/job_request.h"

namespace gpl::jobspec {

/// Reads --grid, --grid-file and --array. After an error, `faulty` names the option.
Status read_grid_tasks(const cli::ParsedOptions& options, JobRequest& request, std::string& faulty);

/// Removes the parameters of a job file that the command line declares again.
void drop_overridden_axes(cli::ParsedOptions& file, const cli::ParsedOptions& flags);

}  // namespace gpl::jobspec
