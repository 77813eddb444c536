#include "gpl/posix/tcp_sockets.h"

#include <arpa/inet.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cstring>

#include "gpl/core/text.h"
#include "posix/portable/socket_list.h"

namespace gpl::posix {
namespace {

std::optional<TcpEndpoint> tcp_endpoint_by(decltype(&::getpeername) query, int socket) {
  sockaddr_in6 v6{};
  socklen_t size = sizeof v6;
  if (query(socket, reinterpret_cast<sockaddr*>(&v6), &size) != 0) return std::nullopt;
  if (v6.sin6_family == AF_INET6) return to_tcp_endpoint(true, v6.sin6_addr, v6.sin6_port);
  sockaddr_in v4;
  std::memcpy(&v4, &v6, sizeof v4);
  std::memcpy(&v6.sin6_addr.s6_addr[12], &v4.sin_addr, sizeof v4.sin_addr);
  return to_tcp_endpoint(false, v6.sin6_addr, v4.sin_port);
}

bool wildcard_covers(const std::string& wildcard, const std::string& host) {
  return wildcard == "::" || (wildcard == "0.0.0.0" && host.find(':') == std::string::npos);
}

}  // namespace

TcpEndpoint to_tcp_endpoint(bool is_v6, const in6_addr& address, int port) {
  std::array<char, INET6_ADDRSTRLEN> text{};
  const bool as_v6 = is_v6 && !IN6_IS_ADDR_V4MAPPED(&address);
  ::inet_ntop(as_v6 ? AF_INET6 : AF_INET, &address.s6_addr[as_v6 ? 0 : 12], text.data(),
              INET6_ADDRSTRLEN);
  return {text.data(), ntohs(static_cast<std::uint16_t>(port))};
}

bool can_see_all_sockets() { return false; }

std::vector<TcpListener> tcp_listeners() {
  std::vector<TcpListener> listeners;
  for (const OpenTcpSocket& socket : list_tcp_sockets())
    if (socket.is_listening && std::ranges::count(listeners, socket.id, &TcpListener::inode) == 0)
      listeners.push_back({socket.local.first, socket.local.second, socket.id});
  return listeners;
}

bool would_shadow_listener(const std::string& host, std::uint16_t port) {
  const auto overlaps = [&](const TcpListener& other) {
    return other.port == port &&
           (wildcard_covers(other.host, host) || wildcard_covers(host, other.host));
  };
  return port != 0 && std::ranges::any_of(tcp_listeners(), overlaps);
}

std::optional<uid_t> user_at_other_end(int socket, bool) {
  const std::optional<TcpEndpoint> here = tcp_endpoint_by(&::getsockname, socket);
  const std::optional<TcpEndpoint> there = tcp_endpoint_by(&::getpeername, socket);
  if (!here || !there) return std::nullopt;
  // Consecutive connections usually come from one process, which saves the full search.
  thread_local std::vector<pid_t> last_client;
  for (const bool is_full : {false, true})
    for (const OpenTcpSocket& each : is_full ? list_tcp_sockets() : list_tcp_sockets(last_client))
      if (each.local == *there && each.remote == *here) {
        last_client = {each.pid};
        return each.user;
      }
  return std::nullopt;
}

std::map<std::uint64_t, std::string> sockets_of(const std::vector<pid_t>& processes) {
  std::map<std::uint64_t, std::string> sockets;
  for (const OpenTcpSocket& socket : list_tcp_sockets(processes))
    sockets.try_emplace(socket.id,
                        std::to_string(socket.pid) + "/" + std::to_string(socket.descriptor));
  return sockets;
}

bool is_socket_at(const std::string& path, std::uint64_t inode) {
  const std::vector<std::string_view> parts = split(path, '/');
  if (parts.size() != 2) return false;
  const std::optional<OpenTcpSocket> socket = find_tcp_socket(
      number_in<pid_t>(parts[0]).value_or(-1), number_in<int>(parts[1]).value_or(-1));
  return socket && socket->id == inode;
}

}  // namespace gpl::posix
