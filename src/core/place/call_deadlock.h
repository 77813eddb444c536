#pragma once

#include <string>

#include "gpl/core/cluster_state.h"

namespace gpl {

/// Returns why an awaited nested call can never start, if it is the one that should fail to end the
/// deadlock. Otherwise returns "". See docs/internals/python.md.
std::string format_deadlock(const ClusterState& state, const JobRecord& call, Instant now);

}  // namespace gpl
