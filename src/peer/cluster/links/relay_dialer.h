#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "peer/cluster/links/mesh_base.h"
#include "peer/cluster/links/mesh_link.h"
#include "peer/cluster/links/passage_header.h"

namespace gpl::peer {

/// Makes and accepts connections through a relay. The two ends shake hands with each other, as they
/// would directly. Used on the loop's thread. The arguments must outlive it.
class RelayDialer {
 public:
  struct Callbacks {
    /// Another peer has connected through `relay`.
    std::function<void(PeerId relay, net::SecureSocket)> entered;
    /// This peer has connected to one that `search` was given.
    std::function<void(PeerId relay, PeerId peer, net::SecureSocket)> reached;
  };

  RelayDialer(MeshBase& mesh, const LinksByPeer& links, Callbacks callbacks)
      : mesh_(mesh), links_(links), callbacks_(std::move(callbacks)) {}

  /// Call it periodically with the peers to which a link is wanted and missing. It looks for a
  /// relay for those that have been missing for a while.
  void search(const std::vector<PeerId>& missing);
  /// A new link may be that of a relay.
  void link_up();
  /// Handles RelayStep::Kind::offer and RelayStep::Kind::call.
  void take(const MeshLink& relay, const wire::RelayStep& step);
  /// `done` is called once, from the loop.
  void dial(PeerId relay, PeerId peer, auth::Purpose purpose, Mesh::Dialled done);
  void close();

 private:
  struct Search {
    Moment since;
    Moment next_at;
    std::vector<PeerId> asked = {};  ///< the first offer from one of them is accepted
    bool is_dialling = false;
  };
  struct Attempt {
    PeerId relay;
    std::optional<net::SecureDialer> to_relay;
    std::optional<net::SecureDialer> to_peer;
    posix::Timer failure;
  };
  using Opened = std::function<void(std::uint64_t attempt, Result<net::SecureSocket>)>;

  std::vector<PeerId> ask_relays(PeerId peer);
  void open_passage(PeerId relay, PassageHeader header, Opened opened);
  void respond(PeerId relay, PeerId caller);

  MeshBase& mesh_;
  const LinksByPeer& links_;
  Callbacks callbacks_;
  std::map<PeerId, Search> searches_;
  std::map<std::uint64_t, Attempt> attempts_;
  std::map<PeerId, net::Gate> gates_;  ///< by relay
  std::uint64_t last_attempt_ = 0;
  PeerId last_asked_;
};

}  // namespace gpl::peer
