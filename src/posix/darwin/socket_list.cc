#include <libproc.h>

#include <algorithm>

#include "gpl/posix/process_info.h"
#include "posix/portable/socket_list.h"

namespace gpl::posix {
namespace {

std::optional<uid_t> user_of_process(pid_t pid) {
  proc_bsdshortinfo info = {};
  constexpr int size = sizeof info;
  if (::proc_pidinfo(pid, PROC_PIDT_SHORTBSDINFO, 0, &info, size) != size) return std::nullopt;
  return info.pbsi_uid;
}

}  // namespace

std::optional<OpenTcpSocket> find_tcp_socket(pid_t pid, int descriptor) {
  socket_fdinfo info = {};
  constexpr int size = sizeof info;
  if (::proc_pidfdinfo(pid, descriptor, PROC_PIDFDSOCKETINFO, &info, size) != size ||
      info.psi.soi_kind != SOCKINFO_TCP)
    return std::nullopt;
  const tcp_sockinfo& tcp = info.psi.soi_proto.pri_tcp;
  const in_sockinfo& ip = tcp.tcpsi_ini;
  const bool is_v6 = (ip.insi_vflag & INI_IPV6) != 0;
  return OpenTcpSocket{pid,
                       user_of_process(pid),
                       descriptor,
                       ip.insi_gencnt,
                       tcp.tcpsi_state == TSI_S_LISTEN,
                       to_tcp_endpoint(is_v6, ip.insi_laddr.ina_6, ip.insi_lport),
                       to_tcp_endpoint(is_v6, ip.insi_faddr.ina_6, ip.insi_fport)};
}

std::vector<OpenTcpSocket> list_tcp_sockets(const std::vector<pid_t>& processes) {
  std::vector<OpenTcpSocket> sockets;
  for (const pid_t pid : processes) {
    const int capacity = ::proc_pidinfo(pid, PROC_PIDLISTFDS, 0, nullptr, 0);
    if (capacity <= 0) continue;
    std::vector<proc_fdinfo> files(static_cast<std::size_t>(capacity) / sizeof(proc_fdinfo) + 1);
    const int size = ::proc_pidinfo(pid, PROC_PIDLISTFDS, 0, files.data(), capacity);
    files.resize(static_cast<std::size_t>(std::max(size, 0)) / sizeof(proc_fdinfo));
    for (const proc_fdinfo& file : files) {
      if (file.proc_fdtype != PROX_FDTYPE_SOCKET) continue;
      if (auto socket = find_tcp_socket(pid, file.proc_fd)) sockets.push_back(std::move(*socket));
    }
  }
  return sockets;
}

std::vector<OpenTcpSocket> list_tcp_sockets() {
  return list_tcp_sockets(inspectable_processes().value_or(std::vector<pid_t>{}));
}

}  // namespace gpl::posix
