#pragma once

#include <string>
#include <vector>

#include "gpl/core/peer_view.h"
#include "gpl/core/result.h"

/// The file STATE/peer/deadlines. A deadline in it applies only while its machine or card is
/// drained. Both functions block.
namespace gpl::peer {

Result<std::vector<DrainDeadline>> read_drain_deadlines(const std::string& state_directory);
Status write_drain_deadlines(const std::string& state_directory,
                             const std::vector<DrainDeadline>& deadlines);

}  // namespace gpl::peer
