#pragma once

#include <vector>

#include "gpl/client/job_choice.h"
#include "gpl/client/session.h"
#include "gpl/client/voice.h"
#include "gpl/core/result.h"

namespace gpl::jobspec {

/// The options of `gpl rerun` that select tasks. A task is selected if either applies to it.
struct RerunFilter {
  bool failed = false;
  bool missing = false;  ///< its output files are permanently gone, or cannot be trusted
};

/// Narrows the chosen jobs and tasks. The result is ordered by job and task, and names each task
/// once. Warns about jobs for which the cluster cannot determine which files are missing.
Result<std::vector<client::ChosenJob>> select_for_rerun(
    client::Session& session, const std::vector<client::ChosenJob>& chosen, RerunFilter filter,
    const client::Voice& voice);

}  // namespace gpl::jobspec
