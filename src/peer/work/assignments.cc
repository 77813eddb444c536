#include "peer/work/assignments.h"

#include <algorithm>
#include <utility>

#include "gpl/posix/clock.h"
#include "gpl/posix/random.h"
#include "peer/parts.h"

namespace gpl::peer {

Assignments::Assignments(Parts& parts)
    : parts_(parts), worker_({}, parts.identity.peer, posix::some_number()) {
  worker_.joined_anew(read_epoch(parts.state_folder, Epoch::joined));
}

void Assignments::look_again() {
  if (std::exchange(looks_, true)) return;
  parts_.loop.at_end_of_turn(ticket_.guard([this] {
    looks_ = false;
    look();
  }));
}

void Assignments::failed(const Fence& attempt, Outcome outcome) {
  const EndedAttempt ended{attempt, std::nullopt, std::move(outcome), posix::wall_clock()};
  worker_.ended(ended);
  // No keeper will tell those who wait for its output.
  if (const LocalAttempt* known = parts_.attempts->find(attempt))
    parts_.attempts->take(wire::from_keeper::Ended{known->job, known->task, ended, false, true});
  look_again();
}

void Assignments::look() {
  const ClusterState* state = parts_.known_state();
  if (state == nullptr) return;
  parts_.neighbours->settle(*state, parts_.identity.peer);
  recall_outcomes(*state);
  worker_.look({{parts_.loop.now(), posix::wall_clock()}, *state, parts_.consensus->applied()});
  again_ = parts_.loop.at(worker_.wake_at(), [this] { look_again(); });
  perform(worker_.take_output());
}

/// That only a log had taken which is void now, as far as their attempts are still here.
void Assignments::recall_outcomes(const ClusterState& state) {
  if (state.epoch() == 0) return;
  for (const AttemptId id : state.placed_on(parts_.identity.peer)) {
    const PlacedTasks& placed = *state.find_placed(id);
    if (!worker_.is_from_before_joining(state, placed.name)) continue;
    for (const Fence& fence : parts_.attempts->of(placed.job)) {
      const LocalAttempt& attempt = *parts_.attempts->find(fence);
      // One that never began there may have been placed again, and run.
      if (attempt.outcome && attempt.started_at && attempt.outcome_taken &&
          state.find_under_way(fence) == &placed)
        worker_.ended({fence, attempt.started_at, *attempt.outcome, posix::wall_clock()});
    }
  }
}

void Assignments::perform(WorkerOutput output) {
  // The last first: when the one that runs has ended, the keeper begins the next.
  std::ranges::reverse(output.end);
  for (const Fence& attempt : output.end) {
    if (parts_.preparation->stop(attempt))
      failed(attempt, Cancelled{});
    else
      parts_.keeper->send(wire::to_keeper::End{attempt});
  }
  for (const Fence& attempt : output.end_waiting)
    parts_.keeper->send(wire::to_keeper::End{attempt, true});
  for (const Fence& attempt : output.forget) {
    if (parts_.attempts->is_unheard_of(attempt)) {
      parts_.keeper->send(wire::to_keeper::Discard{attempt});
      continue;
    }
    parts_.keeper->send(wire::to_keeper::Forget{attempt});
    parts_.attempts->outcome_taken(attempt);
    parts_.ended->look_at(attempt);
  }
  for (TasksOrder& order : output.start) {
    // Of the others most are over before anybody could follow them.
    parts_.attempts->expect(order.first.fence, order.first.job, order.first.fence.task);
    parts_.preparation->begin(std::move(order));
  }
  for (const auto& [attempt, time] : output.limit)
    parts_.keeper->send(wire::to_keeper::Limit{attempt, time});
  for (const Fence& attempt : output.save) parts_.checkpoints->save_last(attempt);
  if (output.current) parts_.keeper->send(wire::to_keeper::Current{*output.current});
  if (output.ask) parts_.consensus->ask(*output.ask);
  if (output.report.empty()) return;
  parts_.consensus->propose_together(
      std::move(output.report), ticket_.guard([this](const Result<Applied>& applied) {
        worker_.reported(parts_.loop.now(), applied.ok() && !applied.value().refused);
        look_again();
      }));
}

}  // namespace gpl::peer
