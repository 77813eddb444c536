#pragma once

#include <string>

#include "gpl/auth/join_ticket.h"
#include "gpl/client/cluster.h"
#include "gpl/config/membership_file.h"
#include "gpl/peer/peer.h"

/// Registers this device or machine with a cluster, and stores its credentials.
namespace gpl::startup {

/// Redeems the ticket and returns the new member's record. `force` replaces the membership or key
/// of another cluster. Local obstacles are found before the ticket is used.
Result<MemberRecord> join_with(const auth::JoinTicket& ticket, bool force,
                               const client::ClusterChoice& choice, const config::Folders& folders,
                               const client::Voice& voice, bool is_ephemeral = false);

/// Stores `membership`, and trusts the machines in `members`, which came from `session` over TCP.
Status store_membership(const config::Membership& membership, const wire::Members& members,
                        const client::Session& session, const config::Folders& folders);

/// If this machine runs as a member, sets the key and seeds in `options`, and for a first start
/// also the cluster and ID. An administrator's machine is enrolled then. Otherwise it changes
/// nothing.
Status configure_member_peer(peer::PeerOptions& options, const config::Folders& folders);

/// Removes the credentials that `gpl join` stored. With `only_machine`, those of a person stay.
Status remove_membership(const std::string& state, bool only_machine);

}  // namespace gpl::startup
