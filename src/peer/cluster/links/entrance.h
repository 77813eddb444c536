#pragma once

#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "gpl/core/result.h"
#include "gpl/net/listener.h"
#include "gpl/net/secure_socket.h"
#include "peer/cluster/links/mesh_base.h"

namespace gpl::peer {

/// Where others come in: a port, and the gate at which they show that they have the key.
class Entrance {
 public:
  using Entered = std::function<void(net::SecureSocket)>;
  /// The mesh must outlive it.
  Entrance(MeshBase& mesh, Entered entered) : mesh_(mesh), entered_(std::move(entered)) {}

  /// Where the mesh was told to. With the choice of a port: at the usual one, or the one that it
  /// had before (kept in STATE/peer/port), where others look for it, or any that is free.
  /// Code::busy when the port that was asked for is taken.
  Status open();
  /// The addresses at which other machines may reach the listener, the best first; at least one.
  /// `routed_host` is this machine's address on a working connection, or "".
  std::vector<std::string> addresses(const std::string& routed_host) const;
  void close();
  /// Requires that it is open.
  const net::PeerAddress& address() const { return listener_->address(); }

 private:
  Result<net::Listener> listen_at(const net::PeerAddress& address);

  MeshBase& mesh_;
  Entered entered_;
  std::optional<net::Gate> gate_;
  std::optional<net::Listener> listener_;
};

}  // namespace gpl::peer
