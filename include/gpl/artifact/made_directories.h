#pragma once

#include <string>
#include <vector>

#include "gpl/artifact/entry.h"
#include "gpl/core/result.h"

/// The directories that an attempt created. They are recorded in a file of the attempt's directory,
/// because collecting the files changes their times and leaves the empty ones behind.
namespace gpl::artifact {

/// Records MadeFiles::folders of the copy at `work`, except Python's caches and git's directories.
/// `directory` is JobLayout::directory. An existing record stays, and none is written for nothing.
Status record_made_directories(int attempt, const std::string& work, const std::string& directory,
                               const std::vector<std::string>& folders);

/// Returns their stored paths, modification times and modes. A mode of 0 is unknown. A damaged
/// record counts as empty.
std::vector<Entry> read_made_directories(int attempt);

}  // namespace gpl::artifact
