#pragma once

#include <string>

#include "gpl/attempt/attempt_run.h"
#include "gpl/posix/job_mounts.h"

namespace gpl::attempt {

/// Creates the directories that an isolated attempt needs, and returns its mounts. `lower` is the
/// lower layer of its private copy, or empty for a plain copy.
Result<posix::JobMounts> prepare_isolated_files(const AttemptOrder& order, AttemptSite& site,
                                                const AttemptFolder& folder,
                                                const Isolation& isolation,
                                                const std::string& lower);

/// Makes `account` the owner of a new, empty TMPDIR.
Status hand_over_temp_folder(const std::string& path, const JobAccount& account);

}  // namespace gpl::attempt
