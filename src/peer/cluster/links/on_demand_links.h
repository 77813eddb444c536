#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "peer/cluster/links/address_book.h"
#include "peer/cluster/links/mesh_base.h"
#include "peer/cluster/links/mesh_link.h"
#include "peer/cluster/links/peer_dialer.h"

namespace gpl::peer {

/// The part of a Mesh that opens and closes the links that neither end keeps permanently. See
/// docs/internals/networking.md. Used on the loop's thread. The arguments must outlive it.
class OnDemandLinks {
 public:
  struct Callbacks {
    std::function<MeshLink*(PeerId)> link_of;  ///< null unless the link is up
    std::function<PeerId(PeerId)> broker_for;  ///< as in Mesh::Told; may be empty
    std::function<std::vector<std::string>()> own_addresses;
    std::function<void(std::uint64_t link)> drop;
    /// Whether a relayed connection depends on the link with the peer.
    std::function<bool(PeerId)> carries_relay;
  };

  OnDemandLinks(MeshBase& mesh, AddressBook& book, PeerDialer& dialer, Callbacks callbacks);

  /// See Mesh::set_standing_links.
  void set_standing(std::optional<std::set<PeerId>> peers);
  bool is_restricted() const { return standing_.has_value(); }
  bool should_dial(PeerId peer) const;
  /// Returns the peers that are dialled on demand.
  std::vector<PeerId> demanded() const;
  /// False if there is no broker, or if the latest attempt has timed out.
  bool can_open(PeerId peer) const;
  /// Requires `can_open` and no link. `done` may be empty. It is called from the loop when the link
  /// is up or the attempt has timed out.
  void open(PeerId peer, std::function<void()> done);
  /// See Mesh::hold_link.
  std::shared_ptr<void> hold(PeerId peer);

  void link_up(PeerId peer);
  /// Handles Rendezvous and LinkUnused. Returns false for other messages.
  bool take(MeshLink& link, const wire::LinkMessage& message);
  /// Sends LinkUnused if this peer has a few standing links, and does not need this one.
  void release_if_unused(MeshLink& link);
  void close() { tick_.cancel(); }

 private:
  /// A peer that is dialled until `expires_at`, because either side has requested a link.
  struct Demand {
    Moment expires_at;
    std::optional<Moment> requested_at;  ///< set while this side waits for the link
    bool has_timed_out = false;
    std::vector<std::function<void()>> waiters;
  };

  bool is_standing(PeerId peer) const;
  bool is_needed(PeerId peer) const;
  void send_request(PeerId peer);
  void forward(const MeshLink& origin, wire::Rendezvous message);
  void accept(MeshLink& broker, const wire::Rendezvous& message);
  void notify_waiters(Demand& demand);
  void arm_tick();
  void tick();

  MeshBase& mesh_;
  AddressBook& book_;
  PeerDialer& dialer_;
  Callbacks callbacks_;
  std::optional<std::set<PeerId>> standing_;
  std::map<PeerId, Demand> demands_;
  std::map<PeerId, std::weak_ptr<void>> holds_;
  posix::Timer tick_;
};

}  // namespace gpl::peer
