#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "gpl/slurm/submit/batch_translation.h"

namespace gpl::slurm {

/// Returns warnings about host names and login variables that a script expects, and that the job
/// may lack. `code` has no comment lines.
std::vector<std::string> site_warnings(std::string_view code, const BatchOptions& job);

}  // namespace gpl::slurm
