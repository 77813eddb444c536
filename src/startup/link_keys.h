#pragma once

#include <string>

#include "gpl/core/result.h"
#include "gpl/net/address.h"

/// The ssh keys of links: this host's own, and the others' in ~/.ssh/authorized_keys.
namespace gpl::startup {

std::string link_key_path(const std::string& state);
/// Returns the type and the public half of this host's key.
Result<std::string> ensure_link_key(const std::string& state);
/// Whether the host behind `address` accepts that key.
Status test_ssh_link(const std::string& state, const net::PeerAddress& address);

/// Lets `key` reach this machine's peer port, and nothing else.
Status authorize_link_key(const std::string& key);
Status revoke_link_key(const std::string& key);
Status revoke_all_link_keys();

}  // namespace gpl::startup
