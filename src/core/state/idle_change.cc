// The state machine's rules for command::SetGpuIdleness and command::SetSilence.
#include <algorithm>
#include <vector>

#include "core/state/gang_change.h"

namespace gpl {
namespace {

/// The worker decided on an earlier state, so the conditions of a stop are checked again.
Status stop_for_idleness(State& state, const PlacedTasks& placed, const GpuIdleness& idleness) {
  const JobRecord* waiter = state.jobs.find(idleness.waiter);
  if (waiter == nullptr || waiter->waiting_count == 0 || waiter->held)
    return Error{Code::busy, name_of_job(idleness.waiter) + " no longer waits"};
  const std::vector<AttemptId> nodes = placed_with(state, placed);
  if (std::ranges::any_of(nodes, [&](AttemptId id) {
        return state.placed.find(id)->idleness->stage != GpuIdleness::Stage::warned;
      }))
    return Error{Code::busy, name_of_job(placed.job) + " has not been warned of a stop"};
  for (const AttemptId id : nodes) {
    PlacedTasks& node = state.placed.write(id);
    node.idleness = idleness;
    node.is_preempted = true;
  }
  return success();
}

}  // namespace

Status apply(State& state, const command::SetGpuIdleness& set, Effect& effect) {
  const PlacedTasks* placed = find_placing(state, set.placing);
  effect.changed = placed != nullptr && !*placed->is_preempted && !*placed->freed &&
                   placed->cancelled.empty() && *placed->idleness != set.idleness;
  if (!effect.changed) return success();
  if (set.idleness != GpuIdleness{}) {
    if (Status valid = validate_gpu_idle_limit(set.idleness.limit); !valid.ok()) return valid;
    if (placed->allocation.devices.empty() ||
        is_service(*state.jobs.find(placed->job)->description) ||
        placed->tasks.front().first != placed->tasks.back().last)
      return Error{Code::invalid, "the GPU idle limit does not apply to this assignment"};
  }
  if (set.idleness.stage == GpuIdleness::Stage::stopping)
    return stop_for_idleness(state, *placed, set.idleness);
  state.placed.write(set.placing.attempt).idleness = set.idleness;
  return success();
}

Status apply(State& state, const command::SetSilence& set, Effect& effect) {
  const PlacedTasks* placed = find_placing(state, set.placing);
  effect.changed = placed != nullptr && *placed->is_silent != set.is_silent;
  if (effect.changed) state.placed.write(set.placing.attempt).is_silent = set.is_silent;
  return success();
}

}  // namespace gpl
