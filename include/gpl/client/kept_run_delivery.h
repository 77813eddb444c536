#pragma once

#include <string>
#include <vector>

#include "gpl/artifact/delivery.h"
#include "gpl/artifact/entry.h"
#include "gpl/client/run_folders.h"
#include "gpl/core/result.h"

namespace gpl::client {

/// Copies `wanted`, which are among the run's files, to the directory `target`. A file that is
/// missing or differs from the run's manifest is not copied, and is returned as failed.
Result<artifact::Delivered> deliver_kept_run(const KeptRun& run,
                                             const std::vector<artifact::Entry>& wanted,
                                             const std::string& target, artifact::Sparing sparing);

}  // namespace gpl::client
