#pragma once

#include <vector>

#include "gpl/core/cluster_state.h"
#include "gpl/wire/client_message.h"
#include "peer/cluster/links/mesh.h"
#include "peer/cluster/log/consensus.h"
#include "peer/cluster/peer_names.h"

namespace gpl::peer {

/// Returns the findings of `gpl doctor` about missing connections and voters with batteries.
std::vector<wire::HealthRow> link_rows(const ClusterState& state, const Mesh& mesh,
                                       const PeerNames& names, const ConsensusFacts& consensus);

}  // namespace gpl::peer
