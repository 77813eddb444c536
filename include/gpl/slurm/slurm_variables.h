#pragma once

#include <string>
#include <vector>

#include "gpl/core/job.h"

namespace gpl::slurm {

/// Returns the SLURM_* variables that describe the resources of a batch script or of an array of
/// commands, and nothing for other jobs. No framework takes these for a sign of Slurm. `folder` is
/// where the job starts.
std::vector<EnvironmentVariable> slurm_variables(const JobDescription& job, const std::string& peer,
                                                 const std::string& folder,
                                                 const std::string& temp_folder);

}  // namespace gpl::slurm
