#pragma once

#include <vector>

#include "startup/cluster_hosts.h"

/// The part of `gpl init --remove` that concerns the links of the hosts that stay.
namespace gpl::startup {

/// Fails if a machine that stays is linked through ssh only to machines in `leaving`.
Status check_links_remain(const std::vector<SetupHost>& leaving, const wire::ClusterStatus& status,
                          const config::Folders& folders);

/// Calls `prune_links` for the hosts in gpl.toml, and warns of failures.
void prune_configured_hosts(const config::Folders& folders, const client::Voice& voice);

}  // namespace gpl::startup
