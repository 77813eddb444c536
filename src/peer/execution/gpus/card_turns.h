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

/// A cluster's queued and assigned work for each card of one peer, by Accelerator::id.
struct CardDemand {
  struct Waiter {
    JobId job;
    std::string slice;
  };
  /// The first queued job that could use the card if no other queue held any.
  std::map<std::string, Waiter> waiters;
  /// For each assigned card, the assignments that have not started their command.
  std::map<std::string, std::set<AttemptId>> assigned;
};
CardDemand find_card_demand(const ClusterState& state, PeerId peer, Instant now);

/// This cluster's claims in the device ledger. Writes files, so use it on the pool.
class CardTurns {
 public:
  /// `keeper`: the state directory.
  void update(const std::vector<Accelerator>& cards, const CardDemand& demand,
              const ForeignHolds& held, const std::string& keeper, Moment now);
  bool empty() const { return turns_.empty(); }

 private:
  struct Turn {
    posix::Fd claim;
    std::string slice;
    std::optional<Moment> free_at = {};
    std::optional<std::set<AttemptId>> first_assigned = {};
  };
  std::map<std::string, Turn> turns_;
  std::map<std::string, Moment> paused_until_;
};

}  // namespace gpl::peer
