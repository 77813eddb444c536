#pragma once

#include <string_view>

#include "gpl/core/result.h"
#include "gpl/core/time.h"

namespace gpl::slurm {

/// With `past`, as in sacct, a time without a date or year means its latest occurrence.
enum class TimeDirection { future, past };

/// Reads a time in the formats of sbatch's --begin, in the local time zone. A time of day without a
/// date means its next occurrence. The result is within `longest_duration` of `now`.
Result<Instant> parse_slurm_time(std::string_view text, Instant now,
                                 TimeDirection direction = TimeDirection::future);

}  // namespace gpl::slurm
