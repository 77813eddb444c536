// The remote end of ssh:// (gpl-protocol(7), SSH). It must never exit with 2, which tells the
// client that this gpl is too old.
#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <thread>

#include "commands.h"
#include "gpl/client/ssh_host.h"
#include "gpl/config/membership_file.h"
#include "gpl/config/private_queue.h"
#include "gpl/config/system_worker.h"
#include "gpl/peer/identity.h"
#include "gpl/posix/file.h"
#include "gpl/startup/host_links.h"

namespace gpl::cmd {
namespace {

/// Returns a blocking socket.
Result<posix::Fd> connect_to_socket(const std::string& path, Duration timeout) {
  const auto created = posix::Loop::create();
  if (!created.ok()) return created.error();
  posix::Loop& loop = *created.value();
  for (const Moment deadline = loop.now() + timeout;; ::poll(nullptr, 0, 50)) {
    std::optional<Result<posix::Fd>> socket;
    const net::Dialer dialer = net::Dialer::unix_socket(
        loop, path, seconds(2), [&](Result<posix::Fd> made) { socket.emplace(std::move(made)); });
    while (!socket) loop.run_one(seconds(1));
    if (socket->ok()) ::fcntl(socket->value().get(), F_SETFL, 0);
    if (socket->ok() || deadline <= loop.now()) return std::move(*socket);
  }
}

std::string advice_without_peer(const std::string& state, bool was_peer) {
  constexpr std::size_t max_named = 3;
  std::vector<std::string> nodes;
  for (const config::OtherPeer& other : config::other_peers(state)) {
    // A machine with the role worker accepts no jobs from clients.
    const auto joined = config::read_membership(other.state).value_or(std::nullopt);
    if (!other.host.empty() && !(joined && joined->is_worker) && nodes.size() < max_named)
      nodes.push_back(other.host);
  }
  const std::string start = "Run 'gpl worker --detach' or 'gpl coordinator --detach' there";
  if (!nodes.empty())
    return "This account started a peer on " + in_words(nodes) +
           ", with the same home directory: use ssh://" + nodes.front() +
           (was_peer ? ", or start the one on " + probe::host_name() + " again" : "");
  return !was_peer && config::system_worker_access() == config::SystemWorkerAccess::denied
             ? config::system_worker_access_hint()
             : start;
}

Result<posix::Fd> connect_to_own_peer(const config::Folders& folders) {
  const bool is_system = config::uses_system_worker(folders);
  const bool was_peer = config::has_cluster_peer(folders.state);
  const Result<std::string> path = is_system ? std::string(config::system_socket)
                                             : config::socket_path(folders.state, "peer.sock");
  if (!path.ok()) return path.error();
  // The peer may be restarting.
  Result<posix::Fd> socket =
      !is_system && config::is_private_queue(folders.state)
          ? Error{Code::not_found, ""}
          : connect_to_socket(path.value(), seconds(is_system || was_peer ? 3 : 0));
  if (socket.ok() || socket.error().code != Code::not_found) return socket;
  return Error{Code::not_found, "no worker or coordinator is running on " + probe::host_name() +
                                    ". " +
                                    (is_system ? "Run 'sudo systemctl start gpl-worker' there"
                                               : advice_without_peer(folders.state, was_peer))};
}

void copy_until_closed(int from, int to) {
  std::vector<char> buffer(std::size_t{256} * 1024);
  for (;;) {
    const ssize_t count = ::read(from, buffer.data(), buffer.size());
    if (count < 0 && errno == EINTR) continue;
    if (count <= 0 || !posix::write_all(to, {buffer.data(), static_cast<std::size_t>(count)}).ok())
      return;
  }
}

/// Returns a blocking socket to the port of this account's peer.
Result<posix::Fd> connect_to_own_port(const config::Folders& folders) {
  const Result<net::PeerAddress> address = startup::read_listening_address(folders.state);
  const auto loop = address.ok() ? posix::Loop::create() : address.error();
  if (!loop.ok()) return loop.error();
  std::optional<Result<posix::Fd>> socket;
  // Peers do not pass a loopback address on to others.
  for (const std::string& host : {std::string("127.0.0.1"), address.value().host}) {
    socket.reset();
    const net::Dialer dialer =
        net::Dialer::tcp(*loop.value(), {host, address.value().port},
                         [&](Result<posix::Fd> made) { socket.emplace(std::move(made)); });
    while (!socket) loop.value()->run_one(seconds(1));
    if (!socket->ok()) continue;
    ::fcntl(socket->value().get(), F_SETFL, 0);
    break;
  }
  return std::move(*socket);
}

[[noreturn]] void relay_stdio(int descriptor) {
  std::thread([descriptor] {
    copy_until_closed(STDIN_FILENO, descriptor);
    ::shutdown(descriptor, SHUT_RDWR);
  }).detach();
  copy_until_closed(descriptor, STDOUT_FILENO);
  ::_exit(0);  // the other thread may be blocked in read
}

int relay_to_peer(Call& call) {
  const Result<config::Folders> folders = config::user_folders();
  if (call.options.rest == std::vector<std::string>{"--peer-id"}) {
    if (!folders.ok()) return complain_of(folders.error(), 1);
    const auto identity = peer::read_identity(folders.value().state).value_or(std::nullopt);
    return print(hex(identity && config::has_cluster_peer(folders.value().state)
                         ? identity->peer.value
                         : 0) +
                 "\n");
  }
  ::signal(SIGPIPE, SIG_IGN);
  const Result<posix::Fd> socket =
      folders.ok() ? connect_to_own_peer(folders.value()) : folders.error();
  const std::string status = socket.ok() ? "ready" : "error " + printable(socket.error().message);
  if (print(std::string(client::ssh_marker) + status + "\n") != 0 || !socket.ok()) return 1;
  relay_stdio(socket.value().get());
}

}  // namespace

/// Unlike the Unix socket, the port grants nothing by itself. This is no option of ssh-relay,
/// because an older gpl would ignore that and connect to the socket.
int relay_to_peer_port() {
  ::signal(SIGPIPE, SIG_IGN);
  const Result<config::Folders> folders = config::user_folders();
  const Result<posix::Fd> port =
      folders.ok() ? connect_to_own_port(folders.value()) : folders.error();
  if (port.ok()) relay_stdio(port.value().get());
  complain(port.error().message);
  return 1;
}

const Command ssh_relay_command = {.name = "ssh-relay", .summary = "", .run = relay_to_peer};

}  // namespace gpl::cmd
