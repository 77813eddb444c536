#pragma once

#include <map>
#include <optional>
#include <set>

#include "peer/cluster/links/address_book.h"
#include "peer/cluster/links/mesh_base.h"
#include "peer/cluster/links/mesh_link.h"

namespace gpl::peer {

/// Sends each linked peer the addresses of the peers with which it should keep a link. An address
/// is announced once, in a batch. Used on the loop's thread. The arguments must outlive it.
class Announcements {
 public:
  Announcements(MeshBase& mesh, const AddressBook& book, const LinksByPeer& links)
      : mesh_(mesh), book_(book), links_(links) {}

  /// Call it when the address book has the peer's address.
  void link_up(MeshLink& link);
  /// See Mesh::set_hubs.
  void set_hubs(std::optional<std::set<PeerId>> hubs);
  void forget(PeerId peer) { announced_.erase(peer); }
  void close() { batch_.cancel(); }

 private:
  bool is_hub(PeerId peer) const { return !hubs_ || hubs_->contains(peer); }
  void send(MeshLink& link, const std::vector<PeerId>& subjects) const;
  void schedule(PeerId subject);
  void send_batch();

  MeshBase& mesh_;
  const AddressBook& book_;
  const LinksByPeer& links_;
  std::optional<std::set<PeerId>> hubs_;
  std::map<PeerId, net::PeerAddress> announced_;
  std::set<PeerId> pending_;
  posix::Timer batch_;
};

}  // namespace gpl::peer
