#pragma once

#include "gpl/core/cluster_state.h"

namespace gpl {

/// Whether jobs wait in a slot of `peer`, or a later entry of the log could assign some. The leader
/// fills slots until the peer's offer is recorded as closed.
bool may_have_jobs_ahead(const ClusterState& state, PeerId peer);

}  // namespace gpl
