#pragma once

#include <netinet/in.h>
#include <sys/types.h>

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace gpl::posix {

/// A numeric host and a port. An IPv4-mapped address is given as IPv4.
using TcpEndpoint = std::pair<std::string, std::uint16_t>;

struct OpenTcpSocket {
  pid_t pid = 0;
  std::optional<uid_t> user;  ///< of the process
  int descriptor = -1;
  std::uint64_t id = 0;  ///< unique among open TCP sockets; it serves as the inode
  bool is_listening = false;
  TcpEndpoint local;
  TcpEndpoint remote;
};

/// An IPv4 address is in the last four bytes. The port is in network byte order.
TcpEndpoint to_tcp_endpoint(bool is_v6, const in6_addr& address, int port);

/// These omit the sockets of other users' processes, unless the caller is root.
std::vector<OpenTcpSocket> list_tcp_sockets();
std::vector<OpenTcpSocket> list_tcp_sockets(const std::vector<pid_t>& processes);
std::optional<OpenTcpSocket> find_tcp_socket(pid_t pid, int descriptor);

}  // namespace gpl::posix
