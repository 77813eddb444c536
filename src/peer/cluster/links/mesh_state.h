#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "peer/cluster/links/address_book.h"
#include "peer/cluster/links/announcements.h"
#include "peer/cluster/links/discovery.h"
#include "peer/cluster/links/entrance.h"
#include "peer/cluster/links/mesh.h"
#include "peer/cluster/links/mesh_base.h"
#include "peer/cluster/links/mesh_link.h"
#include "peer/cluster/links/on_demand_links.h"
#include "peer/cluster/links/peer_dialer.h"
#include "peer/cluster/links/port_tests.h"
#include "peer/cluster/links/relay_dialer.h"
#include "peer/cluster/links/relay_server.h"
#include "peer/cluster/links/side_dialer.h"

namespace gpl::peer {

/// The parts of a Mesh, and its table of connections. mesh_greeting.cc decides whether a connection
/// becomes a link, and mesh_links.cc runs the links.
struct Mesh::State : MeshBase {
  State(posix::Loop& loop, MeshOptions options, Told told, std::uint64_t process);

  Status start();
  void close();
  using Link = MeshLink;
  void set_epoch(std::uint64_t epoch);
  void set_feature_level(FeatureLevel level);
  void drop_stuck_links();
  void enforce_roster();
  Link* find(std::uint64_t number);
  Link* find_up(PeerId peer);
  bool is_greeting(const PeerDialer::Goal& goal) const;
  bool should_dial(const PeerDialer::Goal& goal) const;
  void stop_dialling(PeerId peer);
  std::vector<std::string> own_addresses();
  void save();

  Told told;
  wire::LinkHello own;
  LinksByPeer linked;  ///< only set_stage changes it
  AddressBook book;
  Entrance entrance;
  PeerDialer dialer;
  RelayDialer relay_dialer;
  SideDialer side;
  OnDemandLinks on_demand;
  RelayServer relay_server;
  PortTests port_tests;
  Announcements announcements;

 private:
  std::string where(const net::PeerAddress& address) const;

  // From a connection to a link.
  void entered(net::SecureSocket socket, PeerId relay);
  Link* add(net::SecureSocket socket, Link link);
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
  void refuse_outdated(Link& link);
  void met_newer_cluster(Link& link);
  Instant began() const;
  void refuse(Link& link, const std::string& why);
  void refuse_foreign(Link& link);
  void refuse_copy(Link& link, Link& old);
  void leave(Link& link);

  // Links that are up.
  void take(Link& link);
  void link_down(PeerId peer);
  std::vector<std::uint64_t> numbers_of_linked() const;
  void heard(Link& link, wire::LinkMessage message);
  void take_known(const Link& link, const wire::KnownPeers& known);
  void arm_tick();
  void tick();
  std::set<PeerId> far_peers() const;
  std::vector<PeerId> missing_peers() const;

  void drop(std::uint64_t number);
  void after_end(const Link& link, Link::Stage was);

  Moment began_at_;  ///< this process, about
  Discovery discovery_;
  std::map<std::uint64_t, std::unique_ptr<Link>> links_;
  std::vector<std::unique_ptr<Link>> ended_;  ///< until the end of the turn: they may be in use
  std::uint64_t last_number_ = 0;
  std::uint64_t last_ping_ = 0;
  posix::Timer tick_;
  Moment last_tick_;
  bool is_saving_ = false;
};

}  // namespace gpl::peer
