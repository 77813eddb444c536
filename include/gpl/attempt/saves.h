#pragma once

#include <algorithm>
#include <string_view>

#include "gpl/core/job.h"
#include "gpl/core/time.h"

/// Assumptions about a job's saves that the keeper and the peer share.
namespace gpl::attempt {

/// Files that follow each other within this time belong to one save.
inline Duration max_pause_in_save(const CheckpointWish& checkpoint) {
  return std::min(seconds(5), milliseconds(checkpoint.every.count_ms / 4));
}
/// A checkpoint has the job's output files below this, in a directory for each attempt.
inline constexpr std::string_view saved_outputs_prefix = ".gpl/outputs/";
/// In a checkpoint, a link whose target describes its last whole save to the next attempt.
inline constexpr const char* last_save_link = ".gpl/last-save";

}  // namespace gpl::attempt
