#pragma once

#include <cstddef>
#include <vector>

#include "gpl/config/folders.h"
#include "gpl/startup/peer_addition.h"

namespace gpl::startup {

inline constexpr std::size_t max_setup_hosts = 64;

/// An address and port that are mapped to the peer's port on a host.
struct PublicAddress {
  client::SshAddress host;
  std::string address;  ///< HOST:PORT
};

struct SetupOptions {
  AdditionOptions addition;
  std::vector<PublicAddress> public_addresses = {};
  bool upgrades = false;
  /// If false, a job runs only on a new or larger cluster, because it becomes the user's `last`.
  bool always_runs_job = true;
};

/// Performs `gpl init`: finds or creates one cluster on the hosts, runs a job there, and makes it
/// this user's default. Completed steps are skipped. If a host is unreachable or cannot join, the
/// others are still set up before the error is returned. Blocks, and changes the working directory.
Status set_up_cluster(const std::vector<client::SshAddress>& addresses, const SetupOptions& options,
                      const config::Folders& folders, const client::Voice& voice);

}  // namespace gpl::startup
