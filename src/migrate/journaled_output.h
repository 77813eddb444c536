#pragma once

#include <string>

#include "gpl/core/result.h"

namespace gpl::migrate {

/// gpl 0.3.0 kept small output in files that it did not sync, with a copy in the keeper's journal.
/// This rewrites the files that differ from that copy, and syncs them. It does not change the
/// journal, so it may be interrupted and repeated. A keeper drops the copies at its next rewrite.
/// Does nothing while a peer runs.
Status restore_journaled_output(const std::string& state_directory);

}  // namespace gpl::migrate
