#pragma once

#include "gpl/client/session.h"
#include "gpl/client/ssh_address.h"
#include "gpl/client/voice.h"

namespace gpl::startup {

/// Makes the machine a worker of the session's cluster, and waits until it is up. Steps that an
/// earlier call has completed are skipped.
Status add_peer(client::Session& session, const client::SshAddress& address,
                const client::Voice& voice);

}  // namespace gpl::startup
