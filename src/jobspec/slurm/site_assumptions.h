#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "jobspec/slurm/batch_request.h"

namespace gpl::jobspec {

/// Returns warnings about host names and login variables that a script expects, and that the job
/// may lack. `code` has no comment lines.
std::vector<std::string> site_warnings(std::string_view code, const BatchOptions& job);

}  // namespace gpl::jobspec
