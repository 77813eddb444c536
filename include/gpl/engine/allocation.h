#pragma once

#include <optional>

#include "gpl/config/configuration.h"
#include "gpl/core/result.h"
#include "gpl/core/time.h"

/// The allocation in which this process runs. Call these functions before any thread starts.
namespace gpl::engine {

/// Whether a real Slurm started this process. A job from gpl's own sbatch does not count.
bool is_in_slurm_allocation();

/// Reduces the resources to offer to those that were allocated.
Result<config::Lending> restrict_to_allocation(config::Lending lending);

/// Returns nothing outside Slurm, or if the allocation has no known limit.
std::optional<Duration> allocation_time_left();

/// Removes the variables of the allocation from the environment, so that no job inherits them.
void remove_allocation_variables();

}  // namespace gpl::engine
