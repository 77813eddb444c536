#pragma once

#include <string>
#include <vector>

#include "startup/cluster_hosts.h"

/// The part of `gpl init` that connects hosts which cannot reach each other's own addresses.
namespace gpl::startup {

/// Reads the links of the hosts that have a peer, and stores the public addresses of all. A route
/// to a host whose address has changed is corrected, and a peer whose links change is restarted.
Status update_links(std::vector<SetupHost>& hosts, const std::vector<PublicAddress>& addresses,
                    const client::Voice& voice);

/// Whether a new host should get links before it first tries to join.
bool uses_links(const std::vector<SetupHost>& hosts);

/// Gives `source` a route to each peer among `hosts`: its public address, unless `only_ssh` is set,
/// or else its sshd. Fails if there is none at all.
Status link_host(SetupHost& source, const std::vector<SetupHost>& hosts, bool only_ssh,
                 const client::Voice& voice);

/// Removes the route to `removed`, and its key, from `remaining`.
Status unlink_host(const SetupHost& removed, const RemoteInstallation& remaining);

/// Takes back the routes and the key of a host that could not join.
void undo_links(SetupHost& source, const std::vector<SetupHost>& hosts);

HostLinks read_links(const RemoteInstallation& remote);

}  // namespace gpl::startup
