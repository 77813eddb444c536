#pragma once

#include <vector>

#include "gpl/client/ssh_address.h"
#include "gpl/client/voice.h"
#include "gpl/config/folders.h"

namespace gpl::startup {

/// Performs `gpl init --remove`: the account's peers leave their cluster, gpl removes itself from
/// the hosts, and gpl.toml no longer lists them. Without `force`, no job is cancelled, and a host
/// keeps gpl while it has results that nobody has downloaded. Blocks.
Status remove_from_hosts(const std::vector<client::SshAddress>& addresses, bool force,
                         const config::Folders& folders, const client::Voice& voice);

// The parts of that on a host. They return the exit code.
/// Before the peer leaves, records that the credentials of its cluster are to be deleted.
int prepare_removal_of_this_host();
int remove_from_this_host(bool force);

}  // namespace gpl::startup
