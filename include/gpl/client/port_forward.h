#pragma once

#include <cstdint>
#include <optional>

#include "client/services/worker_connections.h"
#include "gpl/client/session.h"
#include "gpl/client/voice.h"
#include "gpl/config/folders.h"
#include "gpl/net/forwarder.h"

namespace gpl::client {

/// Forwards a local port to a job or service of a cluster, while the session's loop runs. The
/// session carries only the routes. Data goes straight to each worker if possible, and otherwise
/// through the session's peer.
class PortForward {
 public:
  /// `session` and `voice` must outlive it.
  PortForward(Session& session, const config::Folders& folders, const Voice& voice);

  /// Binds the local port. Connections wait until `follow` has found a route.
  Status listen(const net::PeerAddress& address);
  const net::PeerAddress& address() { return forwarder_.listener().address(); }
  /// Forwards one connected, non-blocking socket, without a local port.
  void adopt(posix::Fd socket) { forwarder_.accept(std::move(socket)); }
  void follow(const wire::WatchRoutes& target, std::uint16_t remote_port = 0);
  bool has_target_ended() const { return forwarder_.routes().has_ended; }
  const std::optional<Error>& refusal() const { return refusal_; }
  /// Gives the open connections a moment to deliver what an ended job has sent.
  void finish();

 private:
  void connect(PeerId peer, const net::Connection::Told& told, const net::FarSessions::Made& made);

  Session& session_;
  const Voice& voice_;
  WorkerConnections connections_;
  net::Forwarder forwarder_;
  std::optional<Error> refusal_;
  Asked routes_;
  Asked wake_;
};

/// Opens a forward's port. It adds advice to errors, and warns if other machines can connect.
Status listen_for_user(net::ForwardListener& listener, const net::PeerAddress& address,
                       const Voice& voice);

/// How long a forward outlives its job, if connections are still open.
inline constexpr Duration forward_linger = seconds(5);

}  // namespace gpl::client
