#pragma once

#include <string>

#include "gpl/core/job.h"
#include "option_table.h"

namespace gpl::cmd {

/// Makes a gang of `job`, which has its command, if the options say so. `faulty`: the option that
/// an error is about.
Status read_gang(const ParsedOptions& options, JobDescription& job, std::string& faulty);

}  // namespace gpl::cmd
