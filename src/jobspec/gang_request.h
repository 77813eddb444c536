#pragma once

#include <string>

#include "gpl/cli/option_table.h"
#include "gpl/core/job.h"

namespace gpl::jobspec {

/// Makes a gang of `job`, which has its command, if the options say so. `faulty`: the option that
/// an error is about.
Status read_gang(const cli::ParsedOptions& options, JobDescription& job, std::string& faulty);

}  // namespace gpl::jobspec
