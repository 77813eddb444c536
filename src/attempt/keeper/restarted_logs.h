#pragma once

#include <string>

#include "gpl/core/job.h"

namespace gpl::attempt {

/// A resumed attempt does not find the output files of earlier ones in place, so a log to which it
/// appends starts again. Returns a warning that names the first such log in the job's directory
/// `work`, or "". It examines at most 10,000 names (blocking).
std::string restarted_logs_warning(const std::string& work, const JobDescription& job);

}  // namespace gpl::attempt
