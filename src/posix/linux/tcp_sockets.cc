#include "gpl/posix/tcp_sockets.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <span>
#include <string_view>

#include "gpl/core/text.h"
#include "gpl/posix/fd.h"
#include "gpl/posix/file.h"
#include "gpl/posix/privileges.h"
#include "posix/linux/kernel_version.h"

namespace gpl::posix {
namespace {

using SocketRows = std::vector<inet_diag_msg>;
using AddressWords = std::span<const std::uint32_t, 4>;

/// Returns the socket `exact`, or all listeners if that is null. Returns nothing on any error.
std::optional<SocketRows> query_sock_diag(std::uint8_t family, const inet_diag_sockid* exact) {
  struct {
    nlmsghdr header;
    inet_diag_req_v2 body;
  } request{};
  request.header.nlmsg_len = sizeof request;
  request.header.nlmsg_type = SOCK_DIAG_BY_FAMILY;
  request.header.nlmsg_flags = exact != nullptr ? NLM_F_REQUEST : NLM_F_REQUEST | NLM_F_DUMP;
  request.body.sdiag_family = family;
  request.body.sdiag_protocol = IPPROTO_TCP;
  request.body.idiag_states = exact != nullptr ? ~0U : 1U << TCP_LISTEN;
  if (exact != nullptr) request.body.id = *exact;
  const Fd netlink(::socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG));
  if (!netlink.valid() || ::send(netlink.get(), &request, sizeof request, 0) < 0)
    return std::nullopt;
  SocketRows rows;
  std::array<char, 8192> buffer;
  for (ssize_t got = 0;
       (got = ::recv(netlink.get(), buffer.data(), buffer.size(), MSG_DONTWAIT)) > 0;) {
    std::string_view rest(buffer.data(), static_cast<std::size_t>(got));
    for (nlmsghdr header; rest.size() >= sizeof header + sizeof(int);) {
      std::memcpy(&header, rest.data(), sizeof header);
      int status = 0;
      std::memcpy(&status, rest.data() + sizeof header, sizeof status);
      if (header.nlmsg_type == NLMSG_DONE && status >= 0) return rows;
      if (header.nlmsg_type != SOCK_DIAG_BY_FAMILY || header.nlmsg_len > rest.size() ||
          header.nlmsg_len < sizeof header + sizeof(inet_diag_msg))
        return std::nullopt;
      std::memcpy(&rows.emplace_back(), rest.data() + sizeof header, sizeof(inet_diag_msg));
      if (exact != nullptr) return rows;
      rest.remove_prefix(std::min<std::size_t>(rest.size(), NLMSG_ALIGN(header.nlmsg_len)));
    }
  }
  return std::nullopt;
}

/// Parses "0100007F:1F90", and returns the port in network byte order.
std::uint16_t parse_proc_endpoint(std::string_view text, std::span<std::uint32_t, 4> address) {
  const std::size_t colon = std::min(text.find(':'), text.size() - 1);
  for (std::size_t word = 0; word < std::min(colon / 8, address.size()); ++word)
    address[word] = number_in<std::uint32_t>(text.substr(word * 8, 8), 16).value_or(0);
  return htons(number_in<std::uint16_t>(text.substr(colon + 1), 16).value_or(0));
}

SocketRows read_proc_sockets(std::uint8_t family) {
  constexpr std::size_t max_table_bytes = 64U << 20;
  const std::string table =
      read_file_at(AT_FDCWD, family == AF_INET ? "/proc/net/tcp" : "/proc/net/tcp6",
                   max_table_bytes)
          .value_or("");
  SocketRows rows;
  for (const std::string_view line : split(table, '\n')) {
    std::vector<std::string_view> fields = split(line, ' ');
    std::erase(fields, "");
    if (fields.size() < 10 || !fields[0].ends_with(':')) continue;
    inet_diag_msg& row = rows.emplace_back();
    row.idiag_family = family;
    row.id.idiag_sport = parse_proc_endpoint(fields[1], row.id.idiag_src);
    row.id.idiag_dport = parse_proc_endpoint(fields[2], row.id.idiag_dst);
    row.idiag_state = number_in<std::uint8_t>(fields[3], 16).value_or(0);
    row.idiag_uid = number_in<std::uint32_t>(fields[7]).value_or(~0U);
    row.idiag_inode = number_in<std::uint32_t>(fields[9]).value_or(0);
  }
  return rows;
}

std::string format_host(int family, AddressWords address) {
  const bool is_mapped =
      family == AF_INET6 && address[0] == 0 && address[1] == 0 && address[2] == htonl(0xffff);
  std::array<char, INET6_ADDRSTRLEN> text{};
  ::inet_ntop(is_mapped ? AF_INET : family, &address[is_mapped ? 3 : 0], text.data(), text.size());
  return text.data();
}

/// Reads one end of a connection, and returns its address family, or 0.
std::uint8_t read_endpoint(decltype(&::getpeername) read, int socket, std::uint16_t& port,
                           std::span<std::uint32_t, 4> address) {
  sockaddr_in6 v6{};
  socklen_t size = sizeof v6;
  if (read(socket, reinterpret_cast<sockaddr*>(&v6), &size) != 0) return 0;
  sockaddr_in v4;
  std::memcpy(&v4, &v6, sizeof v4);
  port = v4.sin_port;
  if (v4.sin_family == AF_INET)
    address[0] = v4.sin_addr.s_addr;
  else
    std::memcpy(address.data(), &v6.sin6_addr, sizeof v6.sin6_addr);
  return static_cast<std::uint8_t>(v4.sin_family);
}

/// Unlike stat, readlink never waits for a network file system.
std::optional<std::uint64_t> socket_inode_at(const std::string& path) {
  constexpr std::string_view prefix = "socket:[";
  std::array<char, 32> buffer;
  const ssize_t size = ::readlink(path.c_str(), buffer.data(), buffer.size());
  const std::string_view target(buffer.data(),
                                static_cast<std::size_t>(std::max<ssize_t>(size, 0)));
  if (!target.starts_with(prefix)) return std::nullopt;
  return number_in<std::uint64_t>(target.substr(prefix.size(), target.size() - prefix.size() - 1));
}

/// Earlier kernels report user 0 for a socket that its program has closed.
bool keeps_owner_after_close() { return is_kernel_at_least(6, 17); }

/// A closed socket keeps its owner until its FIN is acknowledged, which Linux delays by 40 ms.
bool names_owner(const inet_diag_msg& row, bool counts_closed) {
  return row.idiag_inode != 0 ||
         (counts_closed && row.idiag_state == TCP_FIN_WAIT1 && keeps_owner_after_close());
}

constexpr std::array<std::uint8_t, 2> tcp_families = {AF_INET, AF_INET6};

}  // namespace

bool can_see_all_sockets() { return true; }

bool would_shadow_listener(const std::string&, std::uint16_t) { return false; }

std::vector<TcpListener> tcp_listeners() {
  std::vector<TcpListener> listeners;
  for (const std::uint8_t family : tcp_families) {
    std::optional<SocketRows> rows = query_sock_diag(family, nullptr);
    if (!rows) rows = read_proc_sockets(family);
    for (const inet_diag_msg& row : *rows)
      if (row.idiag_state == TCP_LISTEN)
        listeners.push_back(
            {format_host(family, row.id.idiag_src), ntohs(row.id.idiag_sport), row.idiag_inode});
  }
  return listeners;
}

std::optional<uid_t> user_at_other_end(int socket, bool counts_closed) {
  inet_diag_sockid id{};
  id.idiag_cookie[0] = id.idiag_cookie[1] = INET_DIAG_NOCOOKIE;
  const std::uint8_t family = read_endpoint(&::getpeername, socket, id.idiag_sport, id.idiag_src);
  if (family == 0 || read_endpoint(&::getsockname, socket, id.idiag_dport, id.idiag_dst) == 0)
    return std::nullopt;
  const auto find_owner = [&](const SocketRows& rows) -> std::optional<uid_t> {
    for (const inet_diag_msg& row : rows)
      if (names_owner(row, counts_closed) && row.id.idiag_sport == id.idiag_sport &&
          row.id.idiag_dport == id.idiag_dport &&
          format_host(row.idiag_family, row.id.idiag_src) == format_host(family, id.idiag_src) &&
          format_host(row.idiag_family, row.id.idiag_dst) == format_host(family, id.idiag_dst))
        return row.idiag_uid;
    return std::nullopt;
  };
  if (const std::optional<SocketRows> rows = query_sock_diag(family, &id)) return find_owner(*rows);
  for (const std::uint8_t table : tcp_families)
    if (const std::optional<uid_t> owner = find_owner(read_proc_sockets(table))) return owner;
  return std::nullopt;
}

std::map<std::uint64_t, std::string> sockets_of(const std::vector<pid_t>& processes) {
  std::map<std::uint64_t, std::string> sockets;
  for (const pid_t pid : processes) {
    const std::string path = "/proc/" + std::to_string(pid) + "/fd/";
    const Result<Fd> directory = open_folder(path);
    if (!directory.ok()) continue;
    for (const std::string& name : names_in(directory.value().get()).value_or({}))
      if (const std::optional<std::uint64_t> inode = socket_inode_at(path + name))
        sockets.try_emplace(*inode, path + name);
  }
  return sockets;
}

bool is_socket_at(const std::string& path, std::uint64_t inode) {
  if (socket_inode_at(path) == inode) return true;
  // The descriptors of another account are hidden, but its listeners are not.
  return isolates_jobs() && inode != 0 &&
         std::ranges::count(tcp_listeners(), inode, &TcpListener::inode) > 0;
}

}  // namespace gpl::posix
