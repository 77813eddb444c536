#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "gpl/auth/handshake.h"
#include "gpl/core/id.h"
#include "gpl/core/time.h"
#include "gpl/net/connection.h"
#include "gpl/posix/loop.h"
#include "gpl/wire/codec.h"
#include "gpl/wire/frame.h"
#include "gpl/wire/link_message.h"
#include "peer/cluster/links/peer_dialer.h"

namespace gpl::peer {

/// One connection of the link protocol.
struct MeshLink {
  enum class Stage {
    greeting,  ///< the other's hello is to come
    held,      ///< may be one of two at a time, of which the other is to stay
    asking,    ///< there is a link with that peer, which is being asked whether it lives
    up,
    leaving,  ///< it ends once the other has been told all
  };
  std::uint64_t number = 0;
  bool dialled = false;
  PeerId relay;                          ///< that copies its bytes; PeerId{} for a direct link
  std::optional<PeerDialer::Goal> goal;  ///< dialled: for whom, as long as it may be who is there
  net::PeerAddress address;  ///< of the peer's listener; port 0: it has none, or is relayed
  net::PeerAddress remote;
  net::PeerAddress local;
  auth::KeyBytes static_key{};
  bool is_signed = false;  ///< as in auth::Established
  bool is_worker = false;  ///< it has the role worker
  bool is_ephemeral = false;
  std::optional<net::Connection> connection;
  std::optional<wire::LinkHello> hello;
  Stage stage = Stage::greeting;
  bool greeted = false;  ///< the own hello is sent
  bool is_probe = false;  ///< the own hello names no cluster, so the other side makes no link
  posix::Timer deadline;
  std::uint64_t asked = 0;  ///< asking: the number of the link
  std::uint64_t ping = 0;   ///< and of the question
  // up:
  Moment up_since;
  Duration silence;
  bool is_port_closed = false;  ///< this peer cannot connect to `address`

  bool is_relayed() const { return relay != PeerId{}; }
  const PeerId* wanted() const { return goal ? std::get_if<PeerId>(&*goal) : nullptr; }
  /// Where it is known, for people.
  std::string place() const { return net::to_text(address.port != 0 ? address : remote); }
  /// Whether it was given to the connection.
  bool send(const wire::LinkMessage& message) {
    if (!connection->open()) return false;
    std::string bytes = wire::encode(message);
    if (bytes.size() > wire::frame_limit_bytes) return false;
    connection->send(std::move(bytes));
    return true;
  }
};

/// The links that are up.
using LinksByPeer = std::map<PeerId, MeshLink*>;

inline MeshLink* link_to(const LinksByPeer& links, PeerId peer) {
  const auto found = links.find(peer);
  return found != links.end() ? found->second : nullptr;
}

}  // namespace gpl::peer
