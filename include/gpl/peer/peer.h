#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "gpl/auth/key.h"
#include "gpl/config/configuration.h"
#include "gpl/core/ephemeral_life.h"
#include "gpl/core/peer_view.h"
#include "gpl/core/result.h"
#include "gpl/net/address.h"
#include "gpl/peer/identity.h"
#include "gpl/peer/offer.h"
#include "gpl/posix/loop.h"
#include "gpl/wire/client_message.h"

namespace gpl::peer {

/// A private queue opens no port, and stops its loop when it has had no job and no client.
struct PrivateQueueOptions {
  Duration idle_time;
  std::string user_state_directory;  ///< has the counter of job numbers, and the jobs to import
  bool imports_jobs = false;
};

struct PeerOptions {
  std::optional<auth::Key> key;  ///< of the cluster; there has to be one
  std::string state_folder;      ///< all that the peer keeps, and its sockets
  std::string program;           ///< of this gpl: what the keeper is started with
  config::Configuration configuration;
  Lending lending;
  std::string visible_cards;  ///< a value of CUDA_VISIBLE_DEVICES that limits the offer, or ""
  std::optional<std::uint64_t> join;       ///< a state folder without a cluster joins this one
  std::optional<net::PeerAddress> listen;  ///< nothing: everywhere, at the default port if free
  std::vector<net::PeerAddress> seeds;
  bool mdns = true;
  std::optional<PeerId> enrolled_id;  ///< with `join`: the ID under which the roster lists it
  std::optional<EphemeralOptions> ephemeral;
  std::optional<PrivateQueueOptions> private_queue;
  std::optional<net::PeerAddress> public_address;  ///< the first address in tickets
  /// A line, without its end: of what went wrong, or what happened.
  enum class Matter { trouble, event };
  std::function<void(Matter, const std::string&)> log;
};

/// A machine's peer: the loop's parts brought together. It feeds what clients, the keeper and time
/// say to the consensus and the coordinator, and performs what these want. Everything that matters
/// is in the log, with the keeper, or in files: it may be killed at any moment.
class Peer {
 public:
  /// Opens, or founds, what is in the state folder (blocking), and serves clients from then on.
  /// Code::busy: another peer of this folder runs; Code::invalid, Code::io: with the file and what
  /// to do. The loop must outlive it.
  static Result<std::unique_ptr<Peer>> open(posix::Loop& loop, PeerOptions options);
  ~Peer();
  Peer(const Peer&) = delete;
  Peer& operator=(const Peer&) = delete;

  const Identity& identity() const;
  /// Whether this start has made it a peer of its cluster.
  enum class Begin { founded, joined, resumed };
  Begin begin() const;
  /// Where it listens, as others may be told.
  std::string address() const;
  /// What it lends, once that is known.
  const std::optional<PeerOffer>& offer() const;
  /// Other users whose workers lend this machine too.
  std::vector<std::string> neighbours() const;
  /// Told once, when what is lent here is known to the cluster.
  std::function<void()> ready;
  /// It has left its cluster: the loop stops, and `clean_up` is to be called once this is gone.
  bool has_left() const;
  /// No other peer was ever of it: its key is good for nothing more.
  bool was_whole_cluster() const;
  /// Why the loop was stopped other than by a person: this state folder is a copy.
  const std::optional<Error>& failure() const;
  /// The process is to end: gives up leadership and vote first, then stops the loop. Jobs go on.
  void stop();
  /// Like `stop`, unless this peer has tasks and `is_shutting_down` returns true on another thread.
  /// It then first stops the tasks as lost, and stores their last checkpoints.
  void terminate(std::function<bool()> is_shutting_down);
  /// Makes an ephemeral worker requeue its jobs, leave the cluster and stop the loop. `hits_jobs`
  /// is as in EphemeralLife::signalled.
  void hand_back(bool hits_jobs);
  /// Waits until no peer of that folder lives, in any process; whether that came.
  static bool await_end(const std::string& state_folder, Duration at_most);
  /// Removes what makes the state folder a peer's. Requires that no Peer of it lives.
  static Status clean_up(const std::string& state_folder,
                         const std::function<void()>& remove_credentials = {});
  /// Moves the peer's data to another directory on the same file system. Requires that neither the
  /// peer nor its keeper runs. Repeating it completes a move that was interrupted.
  static Status move_data(const std::string& state_folder, const std::string& destination);

 private:
  struct State;
  explicit Peer(std::unique_ptr<State> state);

  std::unique_ptr<State> state_;
};

}  // namespace gpl::peer
