#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <variant>
#include <vector>

#include "gpl/core/id.h"
#include "gpl/core/prng.h"
#include "gpl/core/time.h"
#include "gpl/posix/loop.h"
#include "peer/cluster/links/address_book.h"
#include "peer/cluster/links/dialling.h"
#include "peer/cluster/links/mesh_base.h"

namespace gpl::peer {

/// Dials whoever a Mesh has no link with, at all the addresses that are known, again and again and
/// ever less often, until there is one.
class PeerDialer {
 public:
  /// Whom a link is wanted with: a peer, or whoever is where a person said, by the seed's number.
  using Goal = std::variant<PeerId, std::size_t>;
  struct Told {
    /// False if there is a link already, or if none is wanted.
    std::function<bool(const Goal&)> should_dial;
    /// Whether whoever was reached for it is still to say who it is.
    std::function<bool(const Goal&)> is_greeting;
    /// Whether the connection could be taken. If it comes to nothing: `retry`.
    std::function<bool(const Goal&, FirstDialer::Reached)> reached;
  };

  /// Both must outlive it. `random`: others that start over at the same time have another.
  PeerDialer(MeshBase& mesh, AddressBook& book, std::uint64_t random, Told told);

  void dial_seeds();
  void redial(Goal goal, Duration pause);
  /// What was dialled came to nothing.
  void retry(Goal goal);
  /// There may be something new about where it is.
  void hint(PeerId peer);
  /// The link with it is gone.
  void lost(PeerId peer);
  /// There is a link with who is there, or this process itself is.
  void met(const Goal& goal);
  void stop(const Goal& goal) { targets_.erase(goal); }
  /// For good, also from within a callback of it.
  void close();

 private:
  /// Somebody to dial until there is a link.
  struct Target {
    unsigned failures = 0;
    Moment last;  ///< try
    posix::Timer next;
    std::unique_ptr<FirstDialer> dialer;
  };

  std::vector<net::PeerAddress> addresses_of(const Goal& goal) const;
  void dial(Goal goal);
  void not_reached(const Goal& goal, const Error& error);
  Duration pause_after(unsigned failures);

  MeshBase& mesh_;
  AddressBook& book_;
  Told told_;
  Prng random_;
  std::map<Goal, Target> targets_;
  std::set<std::size_t> met_seeds_;  ///< who is there has a link, or is this one
};

}  // namespace gpl::peer
