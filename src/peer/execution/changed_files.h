#pragma once

#include <string>
#include <vector>

#include "peer/storage/staged_files.h"

namespace gpl::peer {

/// What an attempt has changed among the paths that its checkpoint's pattern matches.
struct ChangedFiles {
  std::vector<artifact::Entry> entries;  ///< sorted, with their parents
  std::vector<std::string> removed;
};

/// Blocks. Requires `staged.tree()`.
Result<ChangedFiles> find_changed_files(const JobDescription& job, const std::string& work,
                                        const StagedFiles& staged);

}  // namespace gpl::peer
