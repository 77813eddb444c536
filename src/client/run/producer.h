#pragma once

#include <optional>

#include "gpl/client/session.h"
#include "gpl/client/taken_files.h"

namespace gpl::client {

/// Returns the job whose files `--data JOB:PATH` stands for. That is JOB, unless PATH is its
/// checkpoint directory and it failed before saving. Then it is the job from which JOB took that
/// directory. Returns nothing if there is none and `consumer` can start without a checkpoint.
Result<std::optional<wire::JobSummary>> find_producer(Session& session,
                                                      const JobDescription& consumer,
                                                      const DataWish& wish, const Voice& voice);

}  // namespace gpl::client
