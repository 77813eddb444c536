#pragma once

#include <string>

#include "gpl/core/job.h"

namespace gpl::artifact {

/// Whether the checkpoint includes this stored path. A pattern never matches gpl's own files.
bool covers(const CheckpointWish& checkpoint, const std::string& path);

/// The stored path that contains all covered ones. For a pattern, it may be "." or lie above that.
std::string root_of(const CheckpointWish& checkpoint, const JobLayout& layout);

}  // namespace gpl::artifact
