#pragma once

#include <string>
#include <string_view>

#include "gpl/core/time.h"

/// Assumptions about a job's saves that the keeper and the peer share.
namespace gpl::attempt {

/// Files that follow each other within this time belong to one save.
inline constexpr Duration max_pause_in_save = seconds(5);
/// A checkpoint has the declared output files below this, in a directory for each attempt.
inline constexpr std::string_view saved_outputs_prefix = ".gpl/outputs/";

}  // namespace gpl::attempt
