#pragma once

#include <sys/types.h>

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

/// Finds out who owns the TCP sockets of this network namespace. Linux uses sock_diag(7), or the
/// slower /proc/net/tcp on kernels without it. macOS uses libproc. The portable back end runs lsof.
namespace gpl::posix {

/// Returns false if the functions below may miss the sockets of other users.
bool can_see_all_sockets();

struct TcpListener {
  std::string host;  ///< numeric; an IPv4-mapped address is given as IPv4
  std::uint16_t port = 0;
  std::uint64_t inode = 0;
};

std::vector<TcpListener> tcp_listeners();
/// Returns true if the address overlaps with a listener's and bind might not refuse it. With
/// SO_REUSEADDR, macOS lets one user bind both a wildcard and a specific address.
bool would_shadow_listener(const std::string& host, std::uint16_t port);

/// Binds an IPv4 socket to the port on all addresses. Returns false and sets errno on failure.
bool bind_to_port(int socket, std::uint16_t port);
/// Tests the port by binding it briefly, so it also finds sockets that are not visible. A closed
/// connection counts only if its server did not set SO_REUSEADDR.
bool is_port_bound(std::uint16_t port);

/// Returns the user who has the other end of a loopback connection. Returns nothing if that end has
/// been closed, because the kernel then forgets its owner. Linux 6.17 still knows it for a moment,
/// which `counts_closed` accepts.
std::optional<uid_t> user_at_other_end(int socket, bool counts_closed = false);
bool has_unread_data(int socket);

/// Returns the sockets that these processes have open: an opaque path for each inode.
std::map<std::uint64_t, std::string> sockets_of(const std::vector<pid_t>& processes);
/// Whether a path from `sockets_of` still refers to that socket.
bool is_socket_at(const std::string& path, std::uint64_t inode);

}  // namespace gpl::posix
