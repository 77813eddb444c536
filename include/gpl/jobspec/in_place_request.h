#pragma once

#include <string>

#include "gpl/jobspec/job_request.h"
#include "gpl/slurm/submit/batch_translation.h"

namespace gpl::jobspec {

/// Translates the job without project defaults or the caller's variables, and prints nothing. If a
/// Slurm option is refused, `faulty` is set to its name.
Result<JobRequest> read_in_place_request(const slurm::InPlaceJob& job, std::string& faulty);

}  // namespace gpl::jobspec
