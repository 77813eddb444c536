#pragma once

#include <string>
#include <vector>

#include "startup/cluster_hosts.h"

namespace gpl::startup {

/// Returns a sentence such as "lab1 and lab2 run gpl 0.3.0" about the reachable permanent peers
/// that are older than this gpl, or "".
std::string format_older_peers(const wire::ClusterStatus& status);

/// Checks every host, then installs gpl on all, and then restarts the account's running peers
/// together. If a check fails, nothing has changed. It can be repeated after any interruption.
Status upgrade_hosts(const std::vector<client::SshAddress>& addresses,
                     const std::vector<std::string>& binaries, const config::Folders& folders,
                     const client::Voice& voice);

}  // namespace gpl::startup
