#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/job.h"

namespace gpl {

/// sbatch and srun store all of the caller's variables, including credentials, in this secret.
inline constexpr const char* environment_secret = "GPL_SUBMITTED_ENVIRONMENT";
inline constexpr std::size_t max_packed_environment_bytes = std::size_t{1} << 20U;

/// Writes each NAME=VALUE entry after its length and a colon. A secret cannot contain NUL.
std::string pack_environment(const std::vector<std::string>& entries);
Result<std::vector<EnvironmentVariable>> unpack_environment(std::string_view packed);

/// Whether the value of this variable of JobSpec::env may be stored in plain text. gpl sets these.
inline bool is_public_variable(std::string_view name) {
  return name == "GPL_GIT_COMMIT" || name == "GPL_GIT_DIRTY" || name == "GPL_CALLER" ||
         name.starts_with("SLURM_ARRAY_TASK_");
}
/// Makes the spec fit for a disk: removes `caller`, and empties the other values of `env`.
inline void erase_private_values(JobSpec& spec) {
  *spec.caller = {};
  for (EnvironmentVariable& each : spec.env)
    if (!is_public_variable(each.name)) each.value.clear();
}

}  // namespace gpl
