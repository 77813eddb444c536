#pragma once

#include <cstddef>
#include <vector>

#include "gpl/startup/peer_addition.h"

namespace gpl::startup {

inline constexpr std::size_t max_setup_hosts = 64;

/// Performs `gpl init`: finds or creates one cluster on the hosts, runs a job there, and makes it
/// this user's default. Completed steps are skipped. If a host cannot join, the others are still
/// set up before the error is returned. Blocks, and changes the working directory.
Status set_up_cluster(const std::vector<client::SshAddress>& addresses,
                      const AdditionOptions& options, const client::Voice& voice);

}  // namespace gpl::startup
