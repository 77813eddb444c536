#pragma once

#include "peer/clients/client_session.h"

namespace gpl::peer {

/// Refuses the request unless the submitter may use the services that the job names or updates.
/// The state machine checks that they still have these owners.
bool set_service_owners(ClientSession& session, const OpenQuestion& question,
                        const ClusterState& state, JobDescription& job);

}  // namespace gpl::peer
