#pragma once

// Checks that no assignment exceeds a cap, and that preemption ends no task.

#include <map>
#include <string>

#include "peer/cluster/log/replica.h"
#include "sim/world.h"

namespace gpl::sim {

class QuotaChecker {
 public:
  explicit QuotaChecker(World& world) : world_(world) {}

  /// Called on each member, with the state right after the entry.
  void applied(const peer::AppliedEntry& entry, const ClusterState& state);

 private:
  void check_assignment(const PlacedTasks& placed, const ClusterState& state);
  void check_ended(const JobRecord& job, const ClusterState& state);

  World& world_;
  raft::Index seen_ = 0;
};

/// Adds up the assignments of each login name, without consulting the accounts.
std::map<std::string, CurrentUse> count_use(const ClusterState& state);

}  // namespace gpl::sim
