#pragma once

#include <vector>

#include "gpl/core/finding.h"
#include "gpl/core/peer_view.h"

namespace gpl::peer {

/// Returns a finding for each failed probe and each unusable device, or one that counts the
/// devices.
std::vector<Finding> device_rows(const PeerOffer& probed);

}  // namespace gpl::peer
