#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "gpl/core/result.h"
#include "gpl/core/time.h"
#include "gpl/net/address.h"
#include "gpl/posix/fd.h"

/// Connections to a peer that only its machine's sshd can reach. The key's forced command there
/// forwards them to the peer's port, so the Noise handshake still authenticates both sides.
namespace gpl::net {

/// ssh needs several round trips before the handshake can start.
inline constexpr Duration ssh_link_timeout = seconds(15);

/// Such an address has the host "ssh://USER@HOST", and the port of sshd. `parse_peer_address`
/// refuses its text, so no other machine can make this one run ssh.
PeerAddress ssh_link_address(const std::string& user, const std::string& host, std::uint16_t port);
bool is_ssh_link(const PeerAddress& address);

/// Sets the private key of all links of this process. Call it before any thread dials.
void set_ssh_link_key(std::string path);

/// The command that connects to the forced command.
std::vector<std::string> ssh_link_command(const PeerAddress& address);

/// Starts that command, and returns a non-blocking socket for its input and output. It ends when
/// the socket is closed, or with the calling thread.
Result<posix::Fd> open_ssh_link(const PeerAddress& address);

}  // namespace gpl::net
