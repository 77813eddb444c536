#pragma once

#include "gpl/client/session.h"
#include "gpl/client/ssh_address.h"
#include "gpl/client/voice.h"
#include "gpl/core/roster.h"

namespace gpl::startup {

/// Makes the machine a peer of the session's cluster with the role worker or admin,
/// and waits until it is up. Steps that an
/// earlier call has completed are skipped.
Status add_peer(client::Session& session, const client::SshAddress& address, MemberRole role,
                const client::Voice& voice);

}  // namespace gpl::startup
