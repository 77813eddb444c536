#pragma once

#include <map>
#include <optional>
#include <string>
#include <utility>

#include "gpl/client/session.h"
#include "gpl/config/folders.h"
#include "gpl/net/dialer.h"
#include "gpl/net/far_sessions.h"
#include "gpl/net/secure_socket.h"

namespace gpl::client {

/// Makes the connections that carry a client's tunnels: straight to each worker if possible, and
/// otherwise through the session's peer. Used on the session's loop.
class WorkerConnections {
 public:
  /// sshd allows only 10 sessions on a connection by default, so workers cannot have one each. With
  /// ssh, all tunnels use this ID.
  static constexpr PeerId ssh_relay{1};

  /// With `folders`, a local session may connect directly with this machine's key. The worker then
  /// sees another identity than the session's peer. `session` must outlive this object.
  WorkerConnections(Session& session, std::optional<config::Folders> folders)
      : session_(session), folders_(std::move(folders)) {}

  /// Implements net::FarSessions::Connect. `address` is that of a wire::Route.
  void connect(PeerId peer, const std::string& address, const net::Connection::Told& told,
               const net::FarSessions::Made& made);

 private:
  /// The ways to one worker.
  struct Path {
    std::optional<net::SecureDialer> direct;
    std::optional<net::SecureDialer> relay;
    std::optional<net::Dialer> local_relay;
    bool was_direct = false;
    std::optional<Moment> failing_since;
  };

  void connect_through_peer(Path& path, const net::Connection::Told& told,
                            const net::FarSessions::Made& made);
  void connect_through_ssh(const net::Connection::Told& told, const net::FarSessions::Made& made);

  Session& session_;
  std::optional<config::Folders> folders_;
  std::map<PeerId, Path> paths_;
  std::optional<SshChannel> ssh_;
  std::optional<Error> ssh_failure_;
  Moment ssh_retry_at_;
};

}  // namespace gpl::client
