#pragma once

#include <vector>

#include "slurm/commands/query/job_listing.h"

namespace gpl::slurm_commands {

/// Sets the CPUs of exclusive jobs, and with `needs_usage` the peak memory and CPU time of jobs
/// that are not arrays. A value stays unset unless it is known for every node of the job.
Status add_job_usage(client::Session& session, std::vector<JobRow>& rows, bool needs_usage);

}  // namespace gpl::slurm_commands
