#pragma once

#include <string>
#include <vector>

#include "startup/cluster_hosts.h"

namespace gpl::startup {

/// Returns a sentence such as "lab1 and lab2 run gpl 0.3.0" about the reachable permanent peers
/// that are older than this gpl, or "".
std::string format_older_peers(const wire::ClusterStatus& status);

/// Upgrades the account's peers one at a time, and waits for each to rejoin. A host whose gpl
/// cannot be replaced from here is reported and skipped. Any other failure ends the upgrade.
Status upgrade_hosts(std::vector<SetupHost>& hosts, const wire::ClusterStatus& status,
                     const std::vector<std::string>& binaries, const config::Folders& folders,
                     const client::Voice& voice);

}  // namespace gpl::startup
