#pragma once

#include <string_view>

#include "gpl/core/result.h"
#include "gpl/core/time.h"

namespace gpl::slurm {

/// Reads a time in the formats of sbatch's --begin, in the local time zone. A time of day without a
/// date means its next occurrence. The result is within `longest_duration` of `now`.
Result<Instant> parse_slurm_time(std::string_view text, Instant now);

}  // namespace gpl::slurm
