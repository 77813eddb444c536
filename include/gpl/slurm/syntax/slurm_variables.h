#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/job.h"

namespace gpl::slurm {

/// Is set in a job with BatchScript::is_in_place.
inline constexpr const char* in_place_variable = "GPL_BATCH_IN_PLACE";
/// Holds BatchScript::input.
inline constexpr const char* input_variable = "GPL_BATCH_INPUT";

/// Whether only the script or the steps of a job with BatchScript::is_in_place get the variable.
bool is_set_only_in_place(std::string_view name);

/// Returns the SLURM_* variables that describe the resources of a batch script or of an array of
/// commands, and nothing for other jobs. No framework takes these for a sign of Slurm. `folder` is
/// where the job starts.
std::vector<EnvironmentVariable> slurm_variables(const JobDescription& job, const std::string& peer,
                                                 const std::string& folder,
                                                 const std::string& temp_folder);

}  // namespace gpl::slurm
