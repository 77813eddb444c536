#include "gpl/net/ssh_link.h"

#include <fcntl.h>

#include <array>
#include <list>
#include <memory>
#include <utility>

#include "gpl/posix/error.h"
#include "gpl/posix/foreground_process.h"
#include "gpl/posix/socket.h"

namespace gpl::net {
namespace {

constexpr std::string_view ssh_link_scheme = "ssh://";

std::string& ssh_link_key() {
  static std::string path;
  return path;
}

}  // namespace

PeerAddress ssh_link_address(const std::string& user, const std::string& host, std::uint16_t port) {
  return {std::string(ssh_link_scheme) + user + "@" + host, port};
}

bool is_ssh_link(const PeerAddress& address) { return address.host.starts_with(ssh_link_scheme); }

void set_ssh_link_key(std::string path) { ssh_link_key() = std::move(path); }

std::vector<std::string> ssh_link_command(const PeerAddress& address) {
  std::string key;
  for (const char c : ssh_link_key()) key.append(c == '%' ? 2 : 1, c);
  // A rented container often gets a new host key. An impostor would fail the Noise handshake.
  return {"ssh",
          "-T",
          "-F/dev/null",
          "-oIdentityFile=\"" + key + "\"",
          "-oIdentitiesOnly=yes",
          "-oIdentityAgent=none",
          "-oBatchMode=yes",
          "-oStrictHostKeyChecking=no",
          "-oUserKnownHostsFile=/dev/null",
          "-oLogLevel=ERROR",
          "-oConnectTimeout=10",
          "-oServerAliveInterval=5",
          "-p" + std::to_string(address.port),
          "--",
          address.host.substr(ssh_link_scheme.size()),
          "gpl-link"};
}

Result<posix::Fd> open_ssh_link(const PeerAddress& address) {
  thread_local std::list<std::unique_ptr<posix::ForegroundProcess>> processes;
  processes.remove_if([](const auto& each) { return each->wait_for({}).has_value(); });
  std::array<int, 2> ends{};
  if (!posix::make_socket_pair(ends.data())) return posix::io_error("cannot create a socket pair");
  posix::Fd socket(ends[0]);
  const posix::Fd other(ends[1]);
  const posix::Fd null(::open("/dev/null", O_WRONLY | O_CLOEXEC));
  auto ssh = posix::ForegroundProcess::start(ssh_link_command(address),
                                             {other.get(), other.get(), null.get()});
  if (!ssh.ok()) return std::move(ssh).error();
  processes.push_back(std::move(ssh).value());
  ::fcntl(socket.get(), F_SETFL, O_NONBLOCK);
  return socket;
}

}  // namespace gpl::net
