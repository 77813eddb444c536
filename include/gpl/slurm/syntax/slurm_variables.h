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

/// The conventions of gpl-sbatch(7), or those of gpl-slurm(1): BatchScript::is_in_place.
enum class Dialect { gpl, slurm };

/// Returns the variable that repeats the value of an option of sbatch, or "".
std::string variable_for_option(std::string_view option);

/// Returns the SLURM_* variables that describe the resources of a batch script or of an array of
/// commands, and nothing for other jobs. No framework takes these for a sign of Slurm. `folder` is
/// where the job starts.
std::vector<EnvironmentVariable> slurm_variables(const JobDescription& job, const std::string& peer,
                                                 const std::string& folder,
                                                 const std::string& temp_folder);

}  // namespace gpl::slurm
