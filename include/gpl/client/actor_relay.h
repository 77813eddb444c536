#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>

#include "client/services/worker_connections.h"
#include "gpl/client/session.h"
#include "gpl/net/far_sessions.h"
#include "gpl/net/tunnel_end.h"

namespace gpl::client {

/// Keeps a tunnel open between each actor of a program and a socket on which that program listens.
/// A tunnel that breaks is opened again, also to a later attempt of the job. Used on the session's
/// loop.
class ActorRelay {
 public:
  using Refused = std::function<void(const Error&)>;

  /// `session` must outlive it.
  explicit ActorRelay(Session& session);

  /// `directory` holds the program's socket (attempt/actor_socket.h). After `refused`, no further
  /// tunnel is opened. That callback must not call `remove`.
  void add(JobId job, std::string directory, Refused refused);
  void remove(JobId job);

 private:
  struct Actor {
    std::string directory;
    Refused refused;
    Asked routes = {};
    std::optional<wire::Route> route = {};
    std::optional<Fence> attempt = {};  ///< of the tunnel that is open or being opened
    net::FarSessions::Number request = 0;
    std::optional<net::TunnelEnd> end = {};
    Duration pause = {};
    posix::Timer retry = {};
  };

  void set_routes(Actor& actor, const wire::Routes& routes);
  void open(Actor& actor);
  void on_response(Actor& actor, Result<wire::Answer> response);
  void reopen(Actor& actor);

  Session& session_;
  WorkerConnections connections_;
  std::map<PeerId, std::string> addresses_;
  net::FarSessions workers_;
  std::map<JobId, Actor> actors_;
};

}  // namespace gpl::client
