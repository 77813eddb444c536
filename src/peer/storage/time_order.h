#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "gpl/core/result.h"

namespace gpl::peer {

/// The files that come from a checkpoint: their modification times in nanoseconds, by stored path.
using RestoredFiles = std::map<std::string, std::int64_t>;

/// Programs find their newest save by mtime or ctime. This gives each directory above the files the
/// mtime of its newest one, and all of them ctimes in that order (blocking). `staged` is a
/// directory of AttemptFolder::staged_path_of, and `directory` is JobLayout::directory.
Status restore_time_order(const std::string& staged, const std::string& directory,
                          const RestoredFiles& files);

}  // namespace gpl::peer
