#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "gpl/net/far_sessions.h"
#include "gpl/net/forward_listener.h"
#include "gpl/net/tunnel_end.h"
#include "gpl/wire/service_message.h"

namespace gpl::net {

/// Accepts local connections, and tunnels each to the route that has the fewest. It reads nothing
/// from a connection until a worker has connected to the job. Until then, the connection can wait
/// or go to another route. Used on the loop's thread.
class Forwarder {
 public:
  struct Callbacks {
    FarSessions::Connect connect;
    /// A connection waits for this idle service. Repeated until the routes change.
    std::function<void(JobId)> wake;
    ForwardListener::Warn warn;
  };

  Forwarder(posix::Loop& loop, Callbacks callbacks);

  ForwardListener& listener() { return listener_; }
  /// Forwards a connected, non-blocking socket.
  void accept(posix::Fd socket);
  /// See OpenTunnel::port.
  void set_remote_port(std::uint16_t port) { remote_port_ = port; }
  /// Sends the tunnels to all workers over one connection, for which `connect` is given this ID.
  void use_single_relay(PeerId relay) { relay_ = relay; }
  void set_routes(wire::Routes routes);
  const wire::Routes& routes() const { return routes_; }
  /// Whether an open connection has not yet been given the end of the job's data.
  bool is_receiving() const;

 private:
  using ClientId = std::uint64_t;
  struct Client {
    posix::Fd socket;  ///< until the tunnel is open
    Moment accepted_at;
    std::optional<wire::Route> route = {};
    FarSessions::Number request = 0;
    Moment routed_at = {};
    Duration open_timeout = seconds(2);
    std::optional<TunnelEnd> end = {};
    bool is_remote_done = false;
  };
  struct RouteUse {
    std::size_t clients = 0;
    /// Set after a failure. From that time on, one connection at a time tries the route.
    std::optional<Moment> retry_at;
  };

  void dispatch();
  const wire::Route* choose_route(Moment now);
  void on_response(ClientId id, Result<wire::Answer> response);
  void on_open(ClientId id);
  void requeue(ClientId id, Duration route_pause);
  void leave_route(ClientId id);
  void remove(ClientId id);
  void check_pending();
  bool has_route(const Fence& attempt) const;

  posix::Loop& loop_;
  std::function<void(JobId)> wake_;
  FarSessions peers_;
  std::optional<PeerId> relay_;
  wire::Routes routes_;
  std::map<Fence, RouteUse> uses_;
  std::map<ClientId, Client> clients_;
  std::set<ClientId> waiting_;
  std::set<ClientId> opening_;
  ClientId last_id_ = 0;
  std::uint64_t turn_;  ///< breaks ties between routes
  std::uint16_t remote_port_ = 0;
  Moment next_wake_;
  std::string problem_;  ///< of the last route that failed
  posix::Timer next_check_;
  ForwardListener listener_;
};

}  // namespace gpl::net
