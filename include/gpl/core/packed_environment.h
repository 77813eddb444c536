#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/job.h"

/// sbatch and srun store all of the caller's variables in one secret, so that neither their names
/// nor their size reach the log.
namespace gpl {

inline constexpr const char* environment_secret = "GPL_SUBMITTED_ENVIRONMENT";
inline constexpr std::size_t max_packed_environment_bytes = std::size_t{1} << 20U;

/// Writes each NAME=VALUE entry after its length and a colon. A secret cannot contain NUL.
std::string pack_environment(const std::vector<std::string>& entries);
Result<std::vector<EnvironmentVariable>> unpack_environment(std::string_view packed);

}  // namespace gpl
