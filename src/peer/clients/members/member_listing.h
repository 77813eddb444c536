#pragma once

#include "peer/clients/client_session.h"
#include "peer/clients/handler_contexts.h"

namespace gpl::peer {

/// The members as this session may see them.
wire::Members list_members(const MembersContext& context, const ClientSession& session,
                           const ClusterState& state);

}  // namespace gpl::peer
