#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "peer/cluster/links/address_book.h"
#include "peer/cluster/links/mesh_base.h"
#include "peer/cluster/links/mesh_link.h"
#include "peer/cluster/links/peer_dialer.h"

namespace gpl::peer {

/// The connections of a Mesh. It exchanges their hellos, and decides which one becomes the link
/// with a peer. Used on the loop's thread. The arguments must outlive it.
class LinkTable {
 public:
  using Link = MeshLink;
  struct Callbacks {
    std::function<void()> added;  ///< a connection, which has yet to identify itself
    std::function<void(Link&)> linked;
    /// Precedes Mesh::Told::down, and must not call the table.
    std::function<void(PeerId)> unlinked;
    std::function<void(Link&, wire::LinkMessage)> message;  ///< that the table does not handle
  };

  /// `process` is random, and tells this process from one with a copy of its state directory.
  LinkTable(MeshBase& mesh, Mesh::Told& told, AddressBook& book, PeerDialer& dialer,
            std::uint64_t process, Callbacks callbacks);

  const LinksByPeer& linked() const { return linked_; }
  /// For callers that may drop links as they go.
  std::vector<std::uint64_t> numbers_of_linked() const;
  Link* find(std::uint64_t number);
  bool is_empty() const { return links_.empty(); }
  bool is_greeting(const PeerDialer::Goal& goal) const;
  std::uint16_t port() const { return own_.port; }

  /// Returns null if the socket cannot be used.
  Link* add(net::SecureSocket socket, Link made);
  void drop(std::uint64_t number);
  void stop_dialling(PeerId peer);
  void set_port(std::uint16_t port) { own_.port = port; }
  /// See Mesh for these three.
  std::vector<wire::LinkHello> incompatible_peers() const;
  void set_epoch(std::uint64_t epoch);
  void enforce_roster();
  void close();

 private:
  std::string where(const net::PeerAddress& address) const;
  void received(std::uint64_t number, std::string_view payload);
  void set_stage(Link& link, Link::Stage stage);
  void greet(Link& link);
  void heard_first(Link& link, wire::LinkMessage message);
  void judge(Link& link);
  bool check_access(Link& link);
  void heard_refusal(Link& link, const wire::LinkRefused& refused, const std::string& prefix);
  void judge_waiting(std::uint64_t ended = 0);
  void judge_rival(Link& link, Link& old);
  bool may_be_dialling(const Link& link) const;
  void hold(Link& link);
  void ask(Link& old, Link& newcomer);
  void give_way(std::uint64_t newcomer, Moment due);
  void answered(Link& old, std::uint64_t ping);
  void found_cluster(const Link& link);
  void met(const Link& link);
  void not_there(Link& link);
  void met_itself(Link& link);
  void met_twin(Link& link);
  void met_other_epoch(Link& link);
  void met_other_protocol(Link& link);
  void note_incompatible(const wire::LinkHello& hello);
  Instant began() const;
  void refuse(Link& link, const std::string& why);
  void refuse_foreign(Link& link);
  void refuse_copy(Link& link, Link& old);
  void leave(Link& link);
  void take(Link& link);
  void heard(Link& link, wire::LinkMessage message);
  void after_end(const Link& link, Link::Stage was);

  MeshBase& mesh_;
  Mesh::Told& told_;
  AddressBook& book_;
  PeerDialer& dialer_;
  Callbacks callbacks_;
  Moment began_at_;  ///< this process, about
  wire::LinkHello own_;
  std::map<std::uint64_t, std::unique_ptr<Link>> links_;
  LinksByPeer linked_;                        ///< only set_stage changes it
  std::vector<std::unique_ptr<Link>> ended_;  ///< until the end of the turn: they may be in use
  std::map<PeerId, std::pair<wire::LinkHello, Moment>> incompatible_;  ///< and when it expires
  std::set<PeerDialer::Goal> probed_;  ///< a peer with another protocol was last found there
  std::uint64_t last_number_ = 0;
  std::uint64_t last_ping_ = 0;
};

}  // namespace gpl::peer
