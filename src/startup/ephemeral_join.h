#pragma once

#include "gpl/auth/join_ticket.h"
#include "gpl/cli/option_table.h"
#include "gpl/peer/peer.h"
#include "startup/daemon.h"

/// The steps by which `gpl worker --ephemeral` becomes a member.
namespace gpl::startup {

/// Reads --idle-timeout and --time-limit. The allocation's own limit applies if it is shorter.
Result<EphemeralOptions> read_ephemeral_options(const cli::ParsedOptions& options);

/// Reads --ticket-file. Without it, requests a ticket if this account administers a cluster, and
/// otherwise reads standard input.
Result<auth::JoinTicket> obtain_worker_ticket(const cli::ParsedOptions& options);

/// Redeems the ticket, retrying while its issuer is unreachable, and completes `options`.
Status join_as_ephemeral(auth::JoinTicket ticket, peer::PeerOptions& options,
                         const Announcement& announcement);

}  // namespace gpl::startup
