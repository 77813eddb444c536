#pragma once

#include <optional>
#include <string>
#include <vector>

#include "gpl/core/pool.h"
#include "gpl/core/result.h"

namespace gpl::engine {

/// The request that a pool makes for each allocation.
struct SbatchRequest {
  std::vector<std::string> options;  ///< all but the job's name and output file
  WorkerSize expected;
  std::optional<Duration> time_limit;
  std::string cluster;  ///< the value of --clusters, which Slurm's other programs need too
};

/// Returns Code::invalid for sbatch options that conflict with the pool's. Unknown options, from
/// plugins or newer versions, are left to sbatch.
Result<SbatchRequest> make_sbatch_request(const PoolDefinition& pool);

}  // namespace gpl::engine
