#pragma once

#include <string>
#include <vector>

#include "startup/cluster_hosts.h"

/// The part of `gpl init` that connects hosts which cannot reach each other's own addresses.
namespace gpl::startup {

/// Reads the links of the hosts that have a peer, and stores the public addresses of all.
Status store_public_addresses(std::vector<SetupHost>& hosts,
                              const std::vector<PublicAddress>& addresses,
                              const client::Voice& voice);

/// Restores the links that no longer work, for example because a container has a new ssh port or
/// has lost its authorized keys. A host with links is also linked to the other hosts of its
/// cluster. Requires that the peers run.
Status repair_links(std::vector<SetupHost>& hosts, const config::Folders& folders,
                    const client::Voice& voice);

/// Deletes the host's routes to peers that are no longer in the cluster, and their keys.
Status prune_links(SetupHost& host, const wire::ClusterStatus& status, const client::Voice& voice);

/// Whether a new host should get links before it first tries to join.
bool uses_links(const std::vector<SetupHost>& hosts);

/// Gives `source` a route to each peer among `hosts`: its public address, unless `only_ssh` is set,
/// or else its sshd. Fails if there is none at all.
Status link_host(SetupHost& source, const std::vector<SetupHost>& hosts, bool only_ssh,
                 const client::Voice& voice);

/// Records the key of `source` on the hosts that it reaches through ssh. If it has not joined,
/// takes back its routes and its key instead.
void settle_links(SetupHost& source, std::vector<SetupHost>& hosts);

Result<HostLinks> read_links(const RemoteInstallation& remote);

}  // namespace gpl::startup
