#pragma once

#include <vector>

#include "core/state/state_change.h"

namespace gpl {

/// The steps of a command that start and end the attempts of gangs. A single gang counts its
/// attempts in JobRecord::gang. A task of a gang array continues like any other task once its last
/// node has ended.
class GangChange {
 public:
  explicit GangChange(StateChange& change) : change_(change), state_(change.state_) {}

  void place(const command::PlaceGang& gang);
  /// A failure stops the other nodes. With `is_refused`, the gang runs again without using a retry.
  void end_node(const StateChange::Part& part, const Outcome& outcome, bool is_refused);
  /// Stops those tasks of a gang array that are assigned. Returns whether anything changed.
  bool cancel_tasks(JobId job, TaskRange tasks);

 private:
  void stop(const std::vector<AttemptId>& nodes);
  void end_single_gang(JobId id);
  void end_task(JobId id, const StateChange::Part& last_node);

  StateChange& change_;
  State& state_;
};

/// See ClusterState::placed_with.
std::vector<AttemptId> placed_with(const State& state, const PlacedTasks& placed);
/// Requires the assignment of a node.
GangTry& write_gang(State& state, const PlacedTasks& node);

}  // namespace gpl
