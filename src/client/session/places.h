#pragma once

#include <cstddef>
#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <variant>
#include <vector>

#include <functional>
#include "gpl/auth/handshake.h"
#include "gpl/auth/key.h"
#include "gpl/client/known_machines.h"
#include "gpl/client/ssh_host.h"
#include "gpl/config/folders.h"
#include "gpl/core/result.h"
#include "gpl/core/time.h"
#include "gpl/net/address.h"

namespace gpl::client {

/// With what a user asks peers of other machines: the key of their cluster, and a pair of the
/// user's own, by which a peer tells one user's jobs from another's.
struct Proof {
  auth::Key key;
  auth::KeyPair own;
  std::shared_ptr<KnownMachines> machines = {};  ///< set for a member key; shared by all copies
  auth::Purpose purpose = auth::Purpose::client;

  auth::Call call() const;
};

/// The proof of the person who has joined on this device, or else `read_machine_proof`.
Result<std::optional<Proof>> read_proof(const config::Folders& folders);
/// The peer's own key pair if the roster lists this machine, or else cluster.key with the device's
/// pair. Nothing without either. Code::denied names a file that is damaged or may not be used.
Result<std::optional<Proof>> read_machine_proof(const config::Folders& folders);

/// The pair kept in the state folder's client.key, made there (mode 0600) when it is first needed.
/// Of two that make it at once both get the same. Where it cannot be kept or read, one drawn for
/// this process alone. Code::denied, with the file, for one that holds something else.
Result<auth::KeyPair> client_key_pair(const std::string& state_folder);

/// Where a cluster's peers listen, and how long they are worth waiting for.
struct PeerPlace {
  std::vector<std::string> sockets;  ///< Unix sockets, tried in this order
  /// Tried next, in this order: names or numeric addresses, of peers of one cluster.
  std::vector<net::PeerAddress> addresses;
  std::optional<Proof> proof;  ///< needed for addresses
  /// For the first connection; 0: every place is tried once.
  Duration patience = seconds(10);
  /// For a peer that was there and has gone: an upgrade, a crash.
  Duration patience_again = seconds(300);
  Duration listen_every = seconds(5);  ///< whether a peer still says something
  /// A session over TCP that lasts longer asks its peer where else it could go on.
  Duration before_learning = seconds(2);
  std::vector<SshAddress> ssh_hosts = {};  ///< instead of sockets and addresses
  std::function<Result<SshHost>(const SshAddress&)> configure_ssh = {};  ///< needed for those
  /// The short ID of the cluster, once it is known. No key proves that ssh hosts share a cluster.
  std::string cluster = {};
  std::optional<auth::KeyPair> device = {};  ///< identifies this machine through every ssh host
  /// Set for the private queue. Starts its peer unless that is running, and returns whether it did.
  std::function<Result<bool>()> start_peer = {};
  std::string queue_directory = {};  ///< the state directory of that peer
  bool is_child_peer = false;        ///< it ends with a client; see child_peer.h
};

/// The places of a PeerPlace in rounds, each tried once a round, and what came of each. Names are
/// resolved anew in every round, to all of their addresses.
class Places {
 public:
  /// A socket, a numeric address, or a host that ssh reaches.
  using Place = std::variant<std::string, net::PeerAddress, SshAddress>;

  Places(std::vector<std::string> sockets, std::vector<net::PeerAddress> addresses,
         std::vector<SshAddress> ssh = {});

  /// The round's next one; nothing: it is over, and the next call begins another. Blocks for as
  /// long as the name servers take.
  std::optional<Place> next();
  /// Whether a round that has started has another place. Blocks as `next` does.
  bool has_next();
  /// Makes a place of this round the current one, if several are being tried.
  void select(Place place) { current_ = std::move(place); }
  /// Makes a place whose attempt was abandoned the round's next one.
  void put_back(Place place) { queue_.push_front(std::move(place)); }
  /// The current place did not do. An ssh host that refuses is not tried again, because repeated
  /// logins may lock the account.
  void failed(Error why);
  /// It did. A socket is from now on the only place: another one has other jobs. An address or ssh
  /// host is the first from now on.
  void settled();
  /// The next round starts with this numeric address.
  void prefer(net::PeerAddress address) { preferred_ = std::move(address); }
  /// More peers of the same cluster. Without effect once a socket has done.
  void learn(const std::vector<net::PeerAddress>& addresses);
  /// The addresses that need no lookup. They include every address that has been connected to.
  std::vector<net::PeerAddress> numeric_addresses() const;

  /// The one that `next` gave last.
  bool at_socket() const {
    const auto* socket = std::get_if<std::string>(&current_);
    return socket != nullptr && !socket->empty();
  }
  const Place& current() const { return current_; }
  std::string name() const;
  /// Of this round, or else the last: somebody answered at an address and refused; nobody did not.
  bool refused() const { return refusals_ > 0; }
  bool all_refused() const { return refusals_ > 0 && refusals_ == failures_; }
  /// Why the round failed, every place with its own reason.
  Error why() const;

 private:
  void note(Error why);
  void resolve(const net::PeerAddress& address);

  std::vector<std::string> sockets_;
  std::vector<net::PeerAddress> addresses_;
  std::vector<SshAddress> ssh_;
  std::optional<net::PeerAddress> preferred_;
  bool only_socket_ = false;
  Place current_;
  bool over_ = true;
  std::size_t next_address_ = 0;
  std::deque<Place> queue_;  ///< the round's next places that need no lookup
  std::set<std::string> tried_;
  std::vector<Error> reasons_;  ///< not all of many
  std::size_t failures_ = 0;
  std::size_t refusals_ = 0;
};

}  // namespace gpl::client
