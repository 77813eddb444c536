#pragma once

#include <cstddef>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "core/place/scheduler_pass.h"

namespace gpl {

/// Chooses the preemptible assignments that must stop so that regular jobs can start. It serves one
/// pass. Later passes find the same room again, because they count stopping assignments as gone.
class PreemptionPlanner {
 public:
  PreemptionPlanner(const ClusterState& state, Instant now, PassAtWork& work);

  /// Makes room for one task or one gang, and keeps that room from the rest of the pass. Returns
  /// false, and stops nothing, if the job would still not fit.
  bool make_room(const JobRecord& job);
  std::vector<command::Preempt> take_commands() { return std::move(commands_); }

 private:
  using Assignments = std::vector<const PlacedTasks*>;
  struct Plan {
    std::size_t room = 0;
    Allocation allocation;
    Assignments victims;
  };

  std::optional<Plan> plan_on(std::size_t room, const Requirement& asked, bool may_stop_more);
  bool is_stopping(const PlacedTasks* placed) const;
  void stop(const PlacedTasks& placed);

  const ClusterState& state_;
  Instant now_;
  PassAtWork& work_;
  std::vector<Assignments> candidates_;  ///< by room, newest first
  std::vector<std::size_t> rooms_;       ///< the one with the newest candidate first
  std::set<AttemptId> stopped_;
  std::vector<command::Preempt> commands_;
};

}  // namespace gpl
