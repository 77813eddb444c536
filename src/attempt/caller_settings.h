#pragma once

#include <string>
#include <vector>

#include "attempt/attempt_launch.h"

namespace gpl::attempt {

/// Adds JobSpec::caller to the source, and makes the paths into the caller's environments name this
/// machine's copies. Installs the stand-ins for accelerate and for programs that were not sent,
/// below the state directory. Call it when `source.asked` has the job's own variables.
Status apply_caller_state(const AttemptOrder& order, const std::string& state_folder,
                          EnvironmentSource& source);

/// Passes the caller's settings to an `accelerate launch` that does not go through PATH.
void add_accelerate_config(const EnvironmentSource& source, std::vector<std::string>& command);

/// The default of OMP_NUM_THREADS: --cpus, or the share of a task that may run beside others.
std::optional<int> default_threads(const JobDescription& job, const PeerOffer& offer);

}  // namespace gpl::attempt
