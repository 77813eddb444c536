#pragma once

// The cluster's administrator: adds, restarts and removes machines, gives up lost peers, and in the
// end releases held jobs. The product's Membership decides who votes.

#include <cstddef>
#include <optional>
#include <set>

#include "sim/cluster.h"

namespace gpl::sim {

class Operator {
 public:
  explicit Operator(Cluster& cluster);

  void start();
  /// Nothing fails any more: the rest is to come to an end.
  void wrap_up() { wrapping_up_ = true; }

  /// The member's disk is gone: its machine becomes a new member in its place.
  void disk_lost(std::size_t number);
  /// As `gpl leave`, repeated until it succeeds. The machine is then a spare.
  void leave(std::size_t number);
  /// Stops the process after it has handed over its vote, and starts it again.
  void restart(std::size_t number);
  /// Asks Raft directly for arbitrary changes in quick succession, which Membership must repair.
  void force_changes(std::uint64_t count);

  // Commands that a person gives; lost when nobody leads.
  void prune();
  void begin_epoch();

  /// Whether the leader has committed exactly the existing members, with the right number of
  /// voters.
  bool settled() const;
  /// Returns the number of members that may vote.
  std::size_t candidates() const;
  /// Machines that are no members and are not to become any: size() if none.
  std::size_t spare() const;

 private:
  struct Departure {
    std::size_t machine = 0;
    bool leaves = false;
    std::size_t process = 0;  ///< the one that is handing over, or 0
    bool is_done = false;
  };

  void tick();
  void continue_departure();
  void look_after_peers(std::size_t leader);
  void look_after_jobs(std::size_t leader);

  Cluster& cluster_;
  Prng dice_;
  std::optional<Departure> departure_;  ///< one at a time
  bool is_forcing_ = false;
  std::set<std::size_t> joining_;  ///< machines that will be members in a moment
  bool wrapping_up_ = false;
};

}  // namespace gpl::sim
