#pragma once

#include <map>
#include <memory>
#include <optional>

#include "peer/cluster/links/address_book.h"
#include "peer/cluster/links/dialling.h"
#include "peer/cluster/links/mesh_base.h"
#include "peer/cluster/links/mesh_link.h"

namespace gpl::peer {

/// Tests whether linked peers accept connections, and tells them the result. A link shows only that
/// one direction worked once. Used on the loop's thread. The arguments must outlive it.
class PortTests {
 public:
  PortTests(MeshBase& mesh, const AddressBook& book, const LinksByPeer& links)
      : mesh_(mesh), book_(book), links_(links) {}

  void link_up(const MeshLink& link);
  void link_down(PeerId peer) { peers_.erase(peer); }
  void take(PeerId tester, const wire::PortTested& result);
  /// Starts the tests that are due.
  void tick();
  /// See Mesh::is_reachable_from.
  std::optional<bool> is_reachable_from(PeerId peer) const;
  void close() { peers_.clear(); }

 private:
  struct Tests {
    std::optional<bool> reaches_this_peer;
    std::optional<Moment> next_at;  ///< nothing: the peer is not tested
    std::unique_ptr<FirstDialer> dialer;
    bool has_failed = false;
  };

  void start(MeshLink& link, Tests& tests);
  void finish(PeerId peer, bool is_open);

  MeshBase& mesh_;
  const AddressBook& book_;
  const LinksByPeer& links_;
  std::map<PeerId, Tests> peers_;
};

}  // namespace gpl::peer
