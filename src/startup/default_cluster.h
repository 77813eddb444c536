#pragma once

#include <string>
#include <vector>

#include "gpl/client/ssh_address.h"
#include "gpl/client/voice.h"
#include "gpl/config/folders.h"

namespace gpl::startup {

/// Makes this user's commands go to the cluster with the short ID `cluster`, by listing its ssh://
/// `urls` in gpl.toml. An existing route to that cluster stays first, because the route determines
/// who owns a job. Fails if a peer on this machine takes precedence.
Status make_default_cluster(const std::string& cluster, const std::vector<std::string>& urls,
                            const config::Folders& folders, const client::Voice& voice);

/// Removes these hosts from `peers` in gpl.toml. The earlier value stays as a comment.
Status remove_from_default_cluster(const std::vector<client::SshAddress>& addresses,
                                   const config::Folders& folders, const client::Voice& voice);

}  // namespace gpl::startup
