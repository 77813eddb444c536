#pragma once

#include <string>
#include <vector>

#include "gpl/client/voice.h"
#include "gpl/config/folders.h"

namespace gpl::startup {

/// Makes this user's commands go to the cluster with the short ID `cluster`, by listing its ssh://
/// `urls` in gpl.toml. An existing route to that cluster stays first, because the route determines
/// who owns a job. Fails if a peer on this machine takes precedence.
Status make_default_cluster(const std::string& cluster, const std::vector<std::string>& urls,
                            const config::Folders& folders, const client::Voice& voice);

}  // namespace gpl::startup
