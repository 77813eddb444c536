#include <cstdlib>

#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "posix/portable/lsof.h"
#include "posix/portable/socket_list.h"

namespace gpl::posix {
namespace {

/// Parses "*:PORT", "IPV4:PORT" or "[IPV6]:PORT".
TcpEndpoint parse_lsof_endpoint(std::string_view text, bool is_v6) {
  const std::size_t colon = text.rfind(':');
  std::string_view host = text.substr(0, colon);
  if (host.starts_with('[')) host = host.substr(1, host.size() - 2);
  if (host == "*") host = is_v6 ? "::" : "0.0.0.0";
  return {std::string(host), number_in<std::uint16_t>(text.substr(colon + 1)).value_or(0)};
}

std::vector<OpenTcpSocket> select_tcp_sockets(std::vector<std::string> selection) {
  selection.emplace_back("-iTCP");
  std::vector<OpenTcpSocket> sockets;
  for (const LsofFile& file : run_lsof(selection)) {
    const std::string_view name = file.name;
    const std::size_t arrow = name.find("->");
    const bool is_v6 = file.type == "IPv6";
    sockets.push_back(
        {file.pid, number_in<uid_t>(file.user), number_in<int>(file.descriptor).value_or(-1),
         std::strtoull(file.device.c_str(), nullptr, 0), file.is_listening,
         parse_lsof_endpoint(name.substr(0, arrow), is_v6),
         arrow == name.npos ? TcpEndpoint() : parse_lsof_endpoint(name.substr(arrow + 2), is_v6)});
  }
  return sockets;
}

}  // namespace

std::vector<OpenTcpSocket> list_tcp_sockets() { return select_tcp_sockets({}); }

std::vector<OpenTcpSocket> list_tcp_sockets(const std::vector<pid_t>& processes) {
  if (processes.empty()) return {};
  std::vector<std::string> selection;
  selection.reserve(processes.size());
  for (const pid_t pid : processes) selection.push_back("-p" + std::to_string(pid));
  return select_tcp_sockets(std::move(selection));
}

std::optional<OpenTcpSocket> find_tcp_socket(pid_t pid, int descriptor) {
  // A burst of connections would otherwise stall the caller's event loop.
  thread_local std::vector<std::pair<Instant, OpenTcpSocket>> recent;
  std::erase_if(recent,
                [](const auto& each) { return awake_clock() - each.first > milliseconds(200); });
  for (const auto& [found_at, socket] : recent)
    if (socket.pid == pid && socket.descriptor == descriptor) return socket;
  const std::vector<OpenTcpSocket> found =
      select_tcp_sockets({"-p", std::to_string(pid), "-d", std::to_string(descriptor)});
  if (found.empty()) return std::nullopt;
  return recent.emplace_back(awake_clock(), found.front()).second;
}

}  // namespace gpl::posix
