#pragma once

#include "gpl/auth/join_ticket.h"
#include "gpl/client/session.h"
#include "gpl/client/voice.h"

namespace gpl::startup {

/// Generates a secret, has the cluster record its hash as `invite`, and returns the ticket.
Result<auth::JoinTicket> request_ticket(client::Session& session, roster_change::Invite invite,
                                        const client::Voice& voice);

/// Whether the session's peer runs in the caller's own account, here or on the ssh host. Its jobs
/// then do too, whoever submits them. A connection with a key or a ticket cannot rule that out.
bool may_be_peer_of_own_account(const client::Session& session);

}  // namespace gpl::startup
