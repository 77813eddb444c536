#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "gpl/auth/handshake.h"
#include "gpl/core/id.h"
#include "gpl/core/result.h"
#include "gpl/core/time.h"
#include "gpl/net/secure_socket.h"
#include "gpl/peer/cluster_search.h"
#include "gpl/peer/identity.h"
#include "gpl/posix/loop.h"
#include "gpl/wire/link_message.h"

namespace gpl::peer {

/// How patient a Mesh is.
struct MeshPace {
  Duration ping_after = seconds(3);  ///< of silence
  Duration dead_after = seconds(9);  ///< of silence while this loop was turning
  Duration hello_within = seconds(5);
  Duration pong_within = seconds(2);         ///< when somebody else says that it is this peer
  Duration least_pause = milliseconds(200);  ///< between tries to dial: doubled up to the longest
  Duration longest_pause = seconds(10);
  Duration relay_after = milliseconds(900);  ///< without a direct link
  Duration connects_within = seconds(5);     ///< once more, beside the link
};

/// How this peer reaches others, and they it.
struct MeshOptions {
  Identity identity;
  auth::Key key;  ///< the cluster key or a member key
  auth::KeyPair own;
  std::string state_folder;  ///< the addresses of others are kept in it
  std::optional<net::PeerAddress>
      listen;                           ///< nothing: every address, the default port or a free one
  std::vector<net::PeerAddress> seeds;  ///< as a person named them; names are looked up anew
  bool mdns = true;
  MeshPace pace = {};
  std::uint64_t epoch = 0;  ///< of the cluster
  Roster roster = {};       ///< at the start
  bool is_ephemeral = false;
  bool never_votes = false;
  bool listens = true;
  std::optional<net::PeerAddress> public_address = {};  ///< a port that is mapped to this peer's

  /// It has no cluster yet, and looks for one.
  bool looks_for_cluster() const { return identity.cluster == 0; }
  auth::Call call(auth::Purpose purpose) const { return {key, auth::Role::peer, own, purpose}; }
};

/// Names the versions of a peer with another protocol and of this one, and the upgrade step.
std::string format_mismatch(const wire::LinkHello& other, const std::string& own_name);

/// The links of this peer with all others of its cluster, one with each: it listens, dials those
/// whose addresses it knows (seeds, mDNS, what others tell, its own file) until it has a link, and
/// keeps the links alive. Of two links with one peer, a direct one stays, and otherwise the one
/// that the lower ID dialled. Addresses come from sockets: a peer is known at the address that its
/// connection came from, with the port that it says it listens on.
///
/// An ephemeral worker, and most peers of a large cluster, have a few standing links, and others on
/// demand. Two peers that cannot connect to each other link through a third.
///
/// One whose identity has no cluster looks for one: it dials, but neither listens nor says where it
/// is, and keeps nothing on disk.
///
/// Callbacks come from the loop, or from within `forget`; any may call the Mesh, or drop it.
class Mesh {
 public:
  struct Told {
    std::function<void(PeerId)> up;    ///< both hellos are exchanged
    std::function<void(PeerId)> down;  ///< its link is gone
    std::function<void(PeerId from, wire::LinkMessage message)> message;
    /// On which somebody else asks: a client, or another peer on behalf of clients. Accepted; or
    /// dialled, for a linked peer that cannot dial this one and asked for it (Purpose::callback).
    std::function<void(net::SecureSocket)> client;
    /// This process must end: its state directory is a copy of one that another process uses, the
    /// cluster no longer admits this machine, or the cluster that it looks for has another
    /// protocol.
    std::function<void(const Error&)> twin;
    /// A peer is there that knows a later epoch: what this one's log has is not the cluster's.
    std::function<void(std::uint64_t epoch)> fenced;
    std::function<void(const std::string& note)> note;
    /// To a mesh without a cluster, once: who answers is of one.
    std::function<void(FoundCluster)> cluster;
    /// Returns the linked peer that can arrange a link to `peer` on demand, or PeerId{}.
    std::function<PeerId(PeerId peer)> broker_for;
    /// To a mesh without a cluster: multicast DNS shows a peer with its key there.
    std::function<void(const net::PeerAddress&)> sighted;
    /// Runs `write` on another thread, and then `done` on the loop. If empty, the mesh writes its
    /// file itself.
    std::function<void(std::function<Status()> write, std::function<void(const Status&)> done)>
        write_later;
  };

  /// Listens, announces and begins to dial. Code::busy when the port that was asked for is taken.
  static Result<std::unique_ptr<Mesh>> open(posix::Loop& loop, MeshOptions options, Told told);
  ~Mesh();
  Mesh(const Mesh&) = delete;
  Mesh& operator=(const Mesh&) = delete;

  /// Whether requests can reach the peer: it has a link, or `dial` would open one on demand.
  bool is_up(PeerId peer) const;
  bool is_linked(PeerId peer) const;
  /// The peers that have a link, ascending.
  std::vector<PeerId> up() const;
  /// Adds the permanent peers among `members` that are up without a link.
  std::vector<PeerId> up_among(const std::vector<PeerId>& members) const;
  /// The linked peers, with `first` at the front if it `is_up`.
  std::vector<PeerId> linked(PeerId first) const;
  /// The same without the workers, which must not store the files and secrets of other jobs. Those
  /// of `others` that are up without a link come last.
  std::vector<PeerId> trusted(PeerId first, const std::vector<PeerId>& others = {}) const;
  /// The peer that copies the bytes of the link, or PeerId{}.
  PeerId relay_of(PeerId peer) const;
  /// Whether a linked peer can connect to this one. Returns nothing until that is known.
  std::optional<bool> is_reachable_from(PeerId peer) const;
  /// Whether the peer is connected and has the role worker.
  bool is_worker(PeerId peer) const;
  /// Whether the peer is connected and is an ephemeral worker.
  bool is_ephemeral(PeerId peer) const;
  /// Returns "" unless the peer is connected.
  PublicKey key_of(PeerId peer) const;
  /// Whether it was given to the link; dropped without one. Messages of a link come in order.
  bool send(PeerId peer, const wire::LinkMessage& message);
  /// Of a linked peer: what it said of itself, and where it is.
  const wire::LinkHello* hello_of(PeerId peer) const;
  std::optional<net::PeerAddress> address_of(PeerId peer) const;
  /// The hellos of the peers that have responded lately, but have another protocol and so no link.
  std::vector<wire::LinkHello> incompatible_peers() const;
  /// A connection of its own to a linked peer, on which this side asks: dialled for Purpose::relay,
  /// or, where that peer has dialled the link, made by it when asked to: Purpose::callback. Those
  /// to one peer are made in turn. Code::not_found, errors of SecureDialer.
  using Dialled = std::function<void(Result<net::SecureSocket>)>;
  void dial(PeerId peer, Dialled done);
  /// Starts to open a link if the peer `is_up` without one. `dial` does that by itself.
  void request_link(PeerId peer) const;
  /// An on-demand link to the peer stays open for as long as the result exists.
  std::shared_ptr<void> hold_link(PeerId peer);
  /// Sets the peers to which this one stays linked. Initially and with nullopt, these are all
  /// permanent peers, except that an ephemeral worker leaves out workers.
  void set_standing_links(std::optional<std::set<PeerId>> peers);
  /// Sets the peers that link to everyone. Only their addresses are announced to the others.
  void set_hubs(std::optional<std::set<PeerId>> hubs);

  const MeshOptions& options() const;
  std::uint16_t port() const;
  /// The address to tell a person, "10.0.0.7:7457": the one that it was told to listen at, else of
  /// the route to a linked peer, of the default route, of any interface that is up.
  std::string shown_address() const;
  /// `shown_address`, followed by this machine's other addresses on which the peer listens.
  std::vector<std::string> all_addresses() const;
  /// A peer that has left or was forgotten: its addresses are not kept.
  void forget(PeerId peer);
  /// Those that are silent and have bytes on their way, with these bytes. They are made anew.
  void drop_stuck_links();
  /// The cluster was taken over: links are made anew, with those that know it.
  void set_epoch(std::uint64_t epoch);
  const Roster& roster() const;
  /// Takes effect for new links. `enforce_roster` closes the existing ones that it excludes.
  void set_roster(Roster roster);
  void enforce_roster();

 private:
  struct State;
  explicit Mesh(std::shared_ptr<State> state);
  std::shared_ptr<State> state_;  // shared with its own callbacks while they run
};

}  // namespace gpl::peer
