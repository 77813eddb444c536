#include "gpl/attempt/job_port.h"

#include <netinet/in.h>
#include <sys/socket.h>

#include <algorithm>
#include <map>
#include <set>

#include "gpl/core/text.h"
#include "gpl/net/address.h"
#include "gpl/posix/fd.h"
#include "gpl/posix/process_info.h"
#include "gpl/posix/random.h"
#include "gpl/posix/socket.h"
#include "gpl/posix/tcp_sockets.h"

namespace gpl::attempt {
namespace {

// Below the ports of multi-node jobs, and below those that the kernel gives to connections.
constexpr unsigned first_job_port = 12'000;
constexpr unsigned job_port_count = 8'000;

/// A socket on "::" usually accepts IPv4 too, which is all that some containers have.
std::string host_to_reach(const std::string& listening_host) {
  if (listening_host != "::") return listening_host == "0.0.0.0" ? "127.0.0.1" : listening_host;
  const posix::Fd probe = posix::make_socket(AF_INET6);
  sockaddr_in6 address{};
  address.sin6_family = AF_INET6;
  address.sin6_addr = in6addr_loopback;
  return ::bind(probe.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0
             ? "::1"
             : "127.0.0.1";
}

}  // namespace

/// A job binds its port seconds later, so ports are handed out in turn. The random start keeps
/// other workers on this machine apart.
std::optional<std::uint16_t> next_free_port() {
  constexpr int max_attempts = 100;
  static std::uint64_t turn = posix::some_number();
  const posix::Fd probe = posix::make_socket(AF_INET);
  for (int attempt = 0; probe.valid() && attempt < max_attempts; ++attempt) {
    const auto port = static_cast<std::uint16_t>(first_job_port + ++turn % job_port_count);
    if (posix::bind_to_port(probe.get(), port)) return port;
  }
  return std::nullopt;
}

bool is_port_taken(std::uint16_t port) {
  return posix::is_port_bound(port) ||
         std::ranges::count(posix::tcp_listeners(), port, &posix::TcpListener::port) > 0;
}

std::string with_port(std::string text, std::uint16_t port) {
  constexpr std::string_view placeholder = "{port}";
  for (std::size_t at = 0; (at = text.find(placeholder, at)) != text.npos; ++at)
    if (at == 0 || text[at - 1] != '$') text.replace(at, placeholder.size(), std::to_string(port));
  return text;
}

wire::from_keeper::ListenerFound find_listener(const std::vector<posix::TcpListener>& listeners,
                                               const std::map<std::uint64_t, std::string>& own,
                                               std::uint16_t port, bool is_assigned) {
  constexpr std::size_t max_named_ports = 3;
  wire::from_keeper::ListenerFound found;
  found.port = port;
  std::set<std::uint16_t> other_ports;
  for (const posix::TcpListener& listener : listeners) {
    const auto descriptor = own.find(listener.inode);
    if (descriptor == own.end()) continue;
    other_ports.insert(listener.port);
    if (listener.port != port) continue;
    found.is_exposed = found.is_exposed || !net::is_loopback_host(listener.host);
    if (!found.host.empty()) continue;
    found.host = host_to_reach(listener.host);
    found.descriptor = descriptor->second;
    found.inode = listener.inode;
  }
  if (!found.host.empty()) return found;

  // A listener that has been closed since `listeners` was read may have been the job's.
  const auto listener = std::ranges::find(listeners, port, &posix::TcpListener::port);
  found.is_foreign =
      listener != listeners.end() &&
      std::ranges::count(posix::tcp_listeners(), listener->inode, &posix::TcpListener::inode) > 0;
  found.problem = found.is_foreign ? "port " + std::to_string(port) + " belongs to another program"
                                   : "nothing listens on port " + std::to_string(port) + " yet";
  if (const Status usable = posix::check_inspection_tools(); !usable.ok())
    found.problem = usable.error().message;
  std::vector<std::string> names;
  for (const std::uint16_t other : other_ports)
    if (names.size() < max_named_ports) names.push_back(std::to_string(other));
  if (!names.empty())
    found.problem += ", but the job listens on " + in_words(names) + ". If that is the server, " +
                     (is_assigned ? "make it use {port}" : "select it with --remote-port");
  return found;
}

std::string format_exposure(std::uint16_t port, std::string_view peer) {
  return "warning: the server listens on all interfaces or a public address, so anyone who can "
         "reach " +
         std::string(peer) + " can use port " + std::to_string(port) +
         ". Make it listen on 127.0.0.1, for example with --host 127.0.0.1";
}

}  // namespace gpl::attempt
