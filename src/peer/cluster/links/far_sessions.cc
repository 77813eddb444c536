#include "peer/cluster/links/far_sessions.h"

#include <utility>

#include "peer/cluster/links/mesh.h"

namespace gpl::peer {

FarSessions::Connect connect_by_mesh(posix::Loop& loop, Mesh& mesh) {
  return [&loop, &mesh](PeerId peer, net::Connection::Told told, FarSessions::Made made) {
    // The connection owns its callbacks, so it holds the link for as long as it exists.
    told.closed = [closed = std::move(told.closed),
                   hold = mesh.hold_link(peer)](const net::Closing& closing) { closed(closing); };
    mesh.dial(peer, net::adopt_for<net::SecureSocket>(loop, std::move(told), std::move(made)));
  };
}

}  // namespace gpl::peer
