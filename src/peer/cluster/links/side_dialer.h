#pragma once

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>

#include "gpl/core/id.h"
#include "gpl/net/secure_socket.h"
#include "gpl/posix/loop.h"
#include "peer/cluster/links/mesh.h"
#include "peer/cluster/links/mesh_base.h"
#include "peer/cluster/links/mesh_link.h"
#include "peer/cluster/links/relay_dialer.h"

namespace gpl::peer {

/// Makes connections beside links, on which one side asks. Whoever has dialled the link dials
/// these too, for both sides: a firewall may let nobody in at the other end. Beside a relayed link,
/// either side dials through the same relay.
class SideDialer {
 public:
  /// The link with a peer that is up, or null.
  using LinkOf = std::function<MeshLink*(PeerId)>;
  /// The mesh must outlive it. `client`: given the connections on which the other side asks.
  SideDialer(MeshBase& mesh, LinkOf link_of, RelayDialer& relays,
             std::function<void(net::SecureSocket)> client);

  /// As Mesh::dial says.
  void dial(PeerId peer, Mesh::Dialled done);
  /// Somebody was asked to connect, and has.
  void called_back(net::SecureSocket socket);
  /// The peer of this link asks for a connection on which it asks.
  void call_back(const MeshLink& link);
  /// For good, also from within a callback of it.
  void close();

 private:
  struct Dialling {
    std::deque<Mesh::Dialled> askers;         ///< it is for the first of them
    std::optional<net::SecureDialer> dialer;  ///< none: the other one was asked to connect
    posix::Timer limit;
  };
  void begin(PeerId peer, std::deque<Mesh::Dialled> askers);
  void ended(PeerId peer, Result<net::SecureSocket> result);

  MeshBase& mesh_;
  LinkOf link_of_;
  RelayDialer& relays_;
  std::function<void(net::SecureSocket)> client_;
  std::map<PeerId, Dialling> diallings_;
  std::map<PeerId, net::SecureDialer> call_backs_;
  std::set<PeerId> asked_again_;  ///< the asker may have its connection before this side knows
};

}  // namespace gpl::peer
