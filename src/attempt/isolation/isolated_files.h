#pragma once

#include <string>
#include <vector>

#include "gpl/attempt/attempt_run.h"
#include "gpl/posix/job_mounts.h"

namespace gpl::attempt {

/// Creates the directories that an isolated attempt needs, and returns its mounts, `work` first.
/// `lower` is the lower layer of its private copy, or empty for a plain copy.
Result<std::vector<posix::JobMount>> prepare_isolated_files(const AttemptOrder& order,
                                                            AttemptSite& site,
                                                            AttemptFolder& folder,
                                                            const Isolation& isolation,
                                                            const std::string& lower);

}  // namespace gpl::attempt
