#include "gpl/net/address.h"

#include <netdb.h>
#include <sys/socket.h>

#include <algorithm>
#include <memory>
#include <optional>

#include "gpl/core/text.h"
#include "gpl/net/ssh_link.h"
#include "net/socket_address.h"

namespace gpl::net {
namespace {

struct FreeAddresses {
  void operator()(addrinfo* list) const { ::freeaddrinfo(list); }
};

Error not_an_address(std::string_view text, std::string_view why) {
  return Error{Code::invalid,
               "'" + std::string(text) + "' is not HOST or HOST:PORT: " + std::string(why)};
}

Result<PeerAddress> parse_address(std::string_view text, std::uint16_t lowest_port) {
  if (text.starts_with("ssh://"))
    return not_an_address(text, "joining a cluster needs a direct connection, not ssh");
  std::string_view host = text;
  std::string_view after;
  if (text.starts_with('[')) {
    const std::size_t close = text.find(']');
    if (close == std::string_view::npos) return not_an_address(text, "']' is missing");
    host = text.substr(1, close - 1);
    after = text.substr(close + 1);
    if (!after.empty() && after.front() != ':')
      return not_an_address(text, "expected ':' after ']'");
  } else if (std::count(text.begin(), text.end(), ':') == 1) {
    host = text.substr(0, text.find(':'));
    after = text.substr(text.find(':'));
  }  // several colons without brackets are an IPv6 address
  if (host.empty()) return not_an_address(text, "the host is empty");
  PeerAddress address{std::string(host), default_port};
  if (!after.empty()) {
    const auto port = number_in<std::uint16_t>(after.substr(1));
    if (!port || *port < lowest_port)
      return not_an_address(
          text, "the port is not a number from " + std::to_string(lowest_port) + " to 65535");
    address.port = *port;
  }
  return address;
}

}  // namespace

Result<PeerAddress> parse_peer_address(std::string_view text) { return parse_address(text, 1); }

Result<PeerAddress> parse_listen_address(std::string_view text) { return parse_address(text, 0); }

Result<PeerAddress> parse_forward_address(std::string_view text) {
  const std::size_t colon = text.rfind(':');
  const std::optional<std::uint16_t> port = number_in<std::uint16_t>(text.substr(colon + 1));
  std::string_view host = colon == text.npos ? "localhost" : text.substr(0, colon);
  if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
  if (port && host == "localhost") return PeerAddress{"", *port};
  // inet_aton would accept "8080" as an address.
  if (port && (std::ranges::count(host, '.') == 3 || text.starts_with('[')))
    if (const Result<SocketAddress> numeric = tcp_address({std::string(host), *port}); numeric.ok())
      return to_peer_address(numeric.value());
  return Error{Code::invalid, in_quotes(text) +
                                  " is not PORT or ADDR:PORT. Use a port from 0 to 65535 and an IP "
                                  "address, as in 8000 or 0.0.0.0:8000"};
}

Result<std::vector<PeerAddress>> parse_peer_addresses(std::string_view text) {
  std::vector<PeerAddress> addresses;
  for (const std::string_view each : split(text, ',')) {
    Result<PeerAddress> address = parse_peer_address(each);
    if (!address.ok()) return std::move(address).error();
    addresses.push_back(std::move(address).value());
  }
  return addresses;
}

std::string to_text(const PeerAddress& address) {
  const bool v6 = address.host.find(':') != std::string::npos && !is_ssh_link(address);
  const std::string host = v6 ? "[" + address.host + "]" : address.host;
  return host + ":" + std::to_string(address.port);
}

Result<std::vector<std::string>> resolve(const std::string& host) {
  addrinfo wanted = {};
  wanted.ai_socktype = SOCK_STREAM;
  addrinfo* list = nullptr;
  // Without this flag, macOS passes even a literal to a resolver that is not safe after a fork.
  wanted.ai_flags = AI_NUMERICHOST;
  int failed = ::getaddrinfo(host.c_str(), nullptr, &wanted, &list);
  wanted.ai_flags = 0;
  if (failed != 0) failed = ::getaddrinfo(host.c_str(), nullptr, &wanted, &list);
  if (failed != 0) {
    return Error{Code::not_found, "cannot resolve host '" + host + "': " + ::gai_strerror(failed)};
  }
  const std::unique_ptr<addrinfo, FreeAddresses> owner(list);
  std::vector<std::string> numeric;
  for (const addrinfo* entry = list; entry != nullptr; entry = entry->ai_next) {
    char text[NI_MAXHOST];
    if (::getnameinfo(entry->ai_addr, entry->ai_addrlen, text, sizeof text, nullptr, 0,
                      NI_NUMERICHOST) != 0) {
      continue;
    }
    if (std::find(numeric.begin(), numeric.end(), text) == numeric.end())
      numeric.emplace_back(text);
  }
  return numeric;
}

}  // namespace gpl::net
