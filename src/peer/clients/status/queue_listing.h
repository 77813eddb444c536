#pragma once

#include <functional>
#include <string>

#include "gpl/core/cluster_state.h"
#include "gpl/wire/queue_message.h"

namespace gpl::peer {

/// Returns the page that starts at `request.from`, without users and details. The work and the
/// size of a page are bounded, so a page may be empty although more follow.
wire::QueuePage queue_page(const ClusterState& state, const wire::AskQueue& request,
                           const std::function<std::string(PeerId)>& peer_name, Instant now);

}  // namespace gpl::peer
