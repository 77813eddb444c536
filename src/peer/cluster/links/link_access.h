#pragma once

#include "gpl/core/result.h"
#include "gpl/core/roster.h"
#include "peer/cluster/links/mesh_link.h"

namespace gpl::peer {

/// Sets `is_worker` and `is_ephemeral` of a link whose hello has arrived. Returns Code::denied,
/// with a message for the other side, unless the roster admits its key under its peer ID.
Status admit_link(const Roster& roster, MeshLink& link, Instant now);

}  // namespace gpl::peer
