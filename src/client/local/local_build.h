#pragma once

#include <memory>
#include <string>

#include "gpl/attempt/job_cache.h"
#include "gpl/client/submission.h"
#include "gpl/core/held_attempts.h"

namespace gpl::client {

/// Builds the locked environment of a local run if necessary, and makes `order` use it. Returns the
/// cache, which is protected from eviction while the pointer lives, or null for any other job.
Result<std::shared_ptr<attempt::JobCache>> build_locally(const SubmissionRequest& request,
                                                         const std::string& state_directory,
                                                         AttemptOrder& order, const Voice& voice);

}  // namespace gpl::client
