#pragma once

#include <string>
#include <vector>

#include "gpl/core/result.h"
#include "gpl/net/address.h"
#include "gpl/peer/peer.h"

/// How a host reaches peers whose own addresses are of no use to it. `gpl init` stores that in
/// STATE/links. See LINKS in gpl-init(1).
namespace gpl::startup {

/// Returns the addresses of those peers, and lets this process dial the ones behind ssh.
std::vector<net::PeerAddress> open_host_links(const std::string& state_directory);
/// Adds them to the peer's seeds, and sets its public address.
void use_host_links(peer::PeerOptions& options);
Status remove_host_links(const std::string& state_directory);

/// Records where this machine's peer listens, for the connections that arrive through ssh.
void record_listening_address(const std::string& state_directory, const std::string& address);
Result<net::PeerAddress> read_listening_address(const std::string& state_directory);

/// Runs `gpl __service links STEP`, and returns its exit code.
int run_link_step(const std::string& step);

}  // namespace gpl::startup
