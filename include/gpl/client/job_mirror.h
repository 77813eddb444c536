#pragma once

#include <functional>
#include <string>
#include <vector>

#include "gpl/client/fetch.h"
#include "gpl/client/job_choice.h"

namespace gpl::client {

/// A job whose output files are kept up to date in a local directory.
struct MirroredJob {
  ChosenJob chosen;
  std::string target;
  artifact::Sparing sparing;
  bool separates_tasks = false;
  /// Returns the wanted ones among all listed files.
  std::function<std::vector<artifact::Entry>(std::vector<artifact::Entry>)> select;
  /// Downloads the listed files, as JobFiles::bring does.
  std::function<Result<artifact::Delivered>(JobFiles&, const std::string& target,
                                            const artifact::Sparing&)>
      download;
};

/// Downloads the changes to the jobs' files until all have ended, and reconnects without a time
/// limit. Problems with files are only warnings, so the caller must follow this with a whole
/// download. Returns the signal that interrupted a transfer, or 0. It also returns once
/// `is_outdated` is true, which it calls after each round.
Result<int> mirror_jobs(Session& session, const std::vector<MirroredJob>& jobs, const Voice& voice,
                        const std::function<bool()>& is_outdated);

}  // namespace gpl::client
