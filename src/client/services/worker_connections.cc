#include "client/services/worker_connections.h"

namespace gpl::client {
namespace {

constexpr Duration tunnel_dial_timeout = seconds(2);
/// A worker that was directly reachable is probably restarting, and a relay would stay in use.
constexpr Duration direct_retry_time = seconds(10);

/// A local user with a lesser key would be a different user to other peers.
std::optional<Proof> proof_for_workers(const Session& session,
                                       const std::optional<config::Folders>& folders) {
  if (session.proof() || !folders) return session.proof();
  std::optional<Proof> own = read_machine_proof(*folders).value_or(std::nullopt);
  return own && (own->key.role() == auth::Role::peer || own->machines) ? own : std::nullopt;
}

}  // namespace

void WorkerConnections::connect(PeerId peer, const std::string& address,
                                const net::Connection::Told& told,
                                const net::FarSessions::Made& made) {
  if (session_.ssh()) return connect_through_ssh(told, made);
  Path& path = paths_[peer];
  const Result<net::PeerAddress> parsed = net::parse_peer_address(address);
  // It is read each time, because the shared key may be retired while the forward runs.
  const std::optional<Proof> proof = proof_for_workers(session_, folders_);
  if (!proof || !parsed.ok()) return connect_through_peer(path, told, made);
  const auto dialed = [this, &path, told, made](Result<net::SecureSocket> socket) {
    const Moment now = session_.loop().now();
    path.was_direct = path.was_direct || socket.ok();
    path.failing_since =
        socket.ok() ? std::nullopt : std::optional(path.failing_since.value_or(now));
    if (!socket.ok() && (!path.was_direct || now - *path.failing_since >= direct_retry_time))
      return connect_through_peer(path, told, made);
    net::adopt_for<net::SecureSocket>(session_.loop(), told, made)(std::move(socket));
  };
  path.direct.emplace(session_.loop(), parsed.value(), proof->call(), tunnel_dial_timeout, dialed);
}

void WorkerConnections::connect_through_peer(Path& path, const net::Connection::Told& told,
                                             const net::FarSessions::Made& made) {
  posix::Loop& loop = session_.loop();
  if (const auto* socket = std::get_if<std::string>(&session_.peer_place()))
    path.local_relay = net::Dialer::unix_socket(loop, *socket, tunnel_dial_timeout,
                                                net::adopt_for<posix::Fd>(loop, told, made));
  else
    path.relay.emplace(loop, std::get<net::PeerAddress>(session_.peer_place()),
                       session_.proof()->call(), tunnel_dial_timeout,
                       net::adopt_for<net::SecureSocket>(loop, told, made));
}

void WorkerConnections::connect_through_ssh(const net::Connection::Told& told,
                                            const net::FarSessions::Made& made) {
  // The session logs in first, so that there is only one prompt.
  if (!session_.connected()) return made(Error{Code::not_found, "ssh is reconnecting"});
  if (ssh_failure_ && session_.loop().now() < ssh_retry_at_) return made(*ssh_failure_);
  ssh_.emplace(
      session_.loop(), *session_.ssh(), false, [this, told, made](Result<posix::Fd> socket) {
        if (!socket.ok()) {
          ssh_failure_ = socket.error();
          ssh_retry_at_ =
              session_.loop().now() + seconds(ssh_failure_->code == Code::denied ? 300 : 2);
        }
        net::adopt_for<posix::Fd>(session_.loop(), told, made)(std::move(socket));
      });
}

}  // namespace gpl::client
