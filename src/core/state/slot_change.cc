#include "core/state/slot_change.h"

#include <utility>

#include "core/place/assign_ahead.h"
#include "core/state/account_change.h"
#include "core/state/dependencies.h"
#include "core/state/state_change.h"
#include "gpl/core/call_grants.h"

namespace gpl {

Status apply(State& state, const command::PlaceAhead& place, Effect& effect) {
  const PlacedTasks* holder = find_slot_holder(state, place.slot);
  if (holder == nullptr || *holder->freed || holder->peer != place.peer ||
      place.slot.epoch != state.counters.epoch)
    return Error{Code::not_found, "the slot has ended"};
  const PeerRecord& peer = *state.peers.find(holder->peer);
  if (peer.down_at || is_departing(peer.offer))
    return Error{Code::busy, peer.offer.name + " takes no jobs"};
  if (!may_extend_slot(*peer.rules, holder->allocation, *state.jobs.find(holder->job), place.at))
    return Error{Code::busy, peer.offer.name + " is reserved"};
  const command::Placing placing{{TaskId{0}, TaskId{0}}, peer.id, {}};
  const JobId first = holder->job;
  constexpr std::size_t max_waiting = command::PlaceAhead::max_waiting;
  std::size_t waiting = count_in_slot_after(state, *holder, max_waiting);
  StateChange change(state, effect.applied, place.at);
  for (const JobId id : place.jobs) {
    const JobRecord* job = state.jobs.find(id);
    if (waiting == max_waiting || job == nullptr ||
        !state.index.placeable.contains(place_of(*job)) ||
        !can_share_slot(*state.jobs.find(first), *job))
      continue;
    change.place(id, placing, place.slot.attempt);
    ++waiting;
  }
  effect.changed = !effect.applied.placed.empty();
  return success();
}

Status apply(State& state, const command::RecallCalls& recall, Effect& effect) {
  if (recall.calls.size() > command::RecallCalls::max_calls)
    return Error{Code::too_large, "too many calls are recalled at once"};
  StateChange change(state, effect.applied, recall.at);
  effect.changed = false;
  for (const PlacingName& name : recall.calls) {
    const PlacedTasks* placed = find_placing(state, name);
    if (placed == nullptr || !is_queued_call(*state.jobs.find(placed->job), *placed)) continue;
    const TaskRange task = placed->tasks.front();
    effect.applied.recalled.push_back(placed->attempt_at(task.first));
    change.take_end({name.attempt, task},
                    {task, Cancelled{}, false, TasksEnd::Refusal::given_back});
    effect.changed = true;
  }
  change.settle();
  return success();
}

void remove_from_slot(State& state, AttemptId id, Instant at) {
  const PlacingName slot = state.placed.find(id)->slot_name();
  Allocation allocation = std::move(state.placed.write(id).allocation);
  state.placed.erase(id);
  const PlacedTasks* next = find_slot_holder(state, slot);
  if (next == nullptr || next->name.attempt < id) return;
  PlacedTasks& holder = state.placed.write(AttemptId{next->name.attempt});
  state.index.remove(holder);
  holder.allocation = std::move(allocation);
  holder.placed_at = at;
  state.index.add(holder);
  start_charging(state, holder);
}

}  // namespace gpl
