#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "gpl/core/cluster_state.h"
#include "gpl/posix/fd.h"
#include "peer/execution/gpus/card_users.h"

/// Keeps another cluster's queue from holding a shared card forever. See docs/internals/keeper.md.
namespace gpl::peer {

struct CardWaiter {
  JobId job;
  std::string slice;
};
/// By Accelerator::id.
using CardWaiters = std::map<std::string, CardWaiter>;

/// For each card of `peer`, the first queued job that could use it if no other cluster or local run
/// held a card there.
CardWaiters find_card_waiters(const ClusterState& state, PeerId peer, Instant now);

/// This cluster's claims in the device ledger. Writes files, so use it on the pool.
class CardTurns {
 public:
  struct Demand {
    CardWaiters waiters;
    std::set<std::string> assigned;  ///< the cards that this cluster's jobs have
  };

  /// `keeper`: the state directory.
  void update(const std::vector<Accelerator>& cards, const Demand& demand, const ForeignHolds& held,
              const std::string& keeper, Moment now);
  bool empty() const { return turns_.empty(); }

 private:
  struct Turn {
    posix::Fd claim;
    std::optional<Moment> ends_at = {};  ///< set once the card is free
    bool is_used = false;
  };
  std::map<std::string, Turn> turns_;
  std::map<std::string, Moment> paused_until_;
};

}  // namespace gpl::peer
