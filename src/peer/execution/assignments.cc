#include "peer/execution/assignments.h"

#include <algorithm>
#include <utility>

#include "gpl/posix/clock.h"
#include "gpl/posix/random.h"

namespace gpl::peer {

Assignments::Assignments(const Dependencies& deps, ClusterEvents& events)
    : deps_(deps), worker_({}, deps.local.identity.peer, posix::some_number()) {
  worker_.joined_anew(read_epoch(deps.local.state_folder, Epoch::joined));
  events.state_changed.subscribe(ticket_, [this] { look_again(); });
  events.state_restored.subscribe(ticket_,
                                  [this](const ClusterState&) { tell_worker().leader_changed(); });
  events.leader_changed.subscribe(ticket_, [this] { tell_worker().leader_changed(); });
  events.lease_renewed.subscribe(
      ticket_, [this](const Renewed& response) { tell_worker().renewed(response); });
  events.epoch_joined.subscribe(ticket_,
                                [this](std::uint64_t epoch) { tell_worker().joined_anew(epoch); });
}

void Assignments::look_again() {
  if (std::exchange(looks_, true)) return;
  deps_.local.loop.at_end_of_turn(ticket_.guard([this] {
    looks_ = false;
    look();
  }));
}

/// A look visits every waiting job, and a start in a slot is not reported at once anyway.
void Assignments::keeper_has(const Fence& attempt, std::optional<Instant> started_at) {
  constexpr Duration look_delay = milliseconds(40);
  worker_.has(deps_.local.loop.now(), attempt, started_at);
  const ClusterState* state = deps_.replicated.known_state();
  const PlacedTasks* placed = state != nullptr ? state->find_under_way(attempt) : nullptr;
  if (placed == nullptr || !waits_in_slot(*placed)) return look_again();
  if (!after_starts_.pending())
    after_starts_ = deps_.local.loop.after(look_delay, [this] { look_again(); });
}

void Assignments::failed(const Fence& attempt, Outcome outcome, bool everywhere) {
  const EndedAttempt ended{attempt, std::nullopt, std::move(outcome), posix::wall_clock()};
  worker_.ended(ended);
  if (everywhere) worker_.fails_everywhere(attempt);
  // No keeper will tell those who wait for its output.
  if (const LocalAttempt* known = deps_.attempts.find(attempt))
    deps_.attempts.take(wire::from_keeper::Ended{known->job, known->task, ended, false, true});
  look_again();
}

void Assignments::look() {
  const ClusterState* state = deps_.replicated.known_state();
  if (state == nullptr) return;
  deps_.neighbours.settle(*state, deps_.local.identity.peer);
  recall_outcomes(*state);
  worker_.look({{deps_.local.loop.now(), posix::wall_clock()},
                *state,
                deps_.replicated.consensus().applied()});
  again_ = deps_.local.loop.at(worker_.wake_at(), [this] { look_again(); });
  perform(worker_.take_output());
}

/// That only a log had taken which is void now, as far as their attempts are still here.
void Assignments::recall_outcomes(const ClusterState& state) {
  if (state.epoch() == 0) return;
  for (const AttemptId id : state.placed_on(deps_.local.identity.peer)) {
    const PlacedTasks& placed = *state.find_placed(id);
    if (!worker_.is_from_before_joining(state, placed.name)) continue;
    for (const Fence& fence : deps_.attempts.of(placed.job)) {
      const LocalAttempt& attempt = *deps_.attempts.find(fence);
      // One that never began there may have been placed again, and run.
      if (attempt.outcome && attempt.started_at && attempt.outcome_taken &&
          state.find_under_way(fence) == &placed) {
        worker_.ended({fence, attempt.started_at, *attempt.outcome, posix::wall_clock()});
        worker_.saved(fence, deps_.ended.results_of(attempt));
      }
    }
  }
}

void Assignments::perform(WorkerOutput output) {
  // The last first: when the one that runs has ended, the keeper begins the next.
  std::ranges::reverse(output.end);
  for (const Fence& attempt : output.end) {
    if (deps_.preparation.stop(attempt))
      failed(attempt, Cancelled{});
    else
      deps_.keeper.send(wire::to_keeper::End{.attempt = attempt,
                                             .kind = output.stop_kinds[attempt],
                                             .kills = output.killed.contains(attempt)});
  }
  for (const Fence& attempt : output.end_waiting)
    deps_.keeper.send(wire::to_keeper::End{attempt, true});
  for (const auto& [attempt, job] : output.revoke) {
    deps_.preparation.stop(attempt);
    deps_.keeper.send(wire::to_keeper::End{attempt, true, {}, job});
  }
  for (const Fence& attempt : output.forget) {
    if (deps_.attempts.is_unheard_of(attempt)) {
      deps_.keeper.send(wire::to_keeper::Discard{attempt});
      continue;
    }
    deps_.keeper.send(wire::to_keeper::Forget{attempt});
    deps_.attempts.outcome_taken(attempt);
    deps_.ended.look_at(attempt);
  }
  for (TasksOrder& order : output.start) {
    // Of the others most are over before anybody could follow them.
    deps_.attempts.expect(order.first.fence, order.first.job, order.first.fence.task);
    deps_.preparation.begin(std::move(order));
  }
  for (const Fence& attempt : output.grant) deps_.keeper.send(wire::to_keeper::Grant{attempt});
  for (const auto& [attempt, time] : output.limit)
    deps_.keeper.send(wire::to_keeper::Limit{attempt, time});
  // After a crash during the collection, the work directory has only a part of the files.
  for (const Fence& attempt : output.save)
    deps_.ended.has_begun_collecting(attempt) ? deps_.ended.checkpoint_saved(attempt)
                                              : deps_.checkpoints.save_last(attempt);
  if (output.current) deps_.keeper.send(wire::to_keeper::Current{*output.current});
  if (output.ask) deps_.replicated.consensus().ask(*output.ask);
  if (output.report.empty()) return;
  deps_.replicated.consensus().propose_together(
      std::move(output.report), ticket_.guard([this](const Result<Applied>& applied) {
        worker_.reported(deps_.local.loop.now(), applied.ok() && !applied.value().refused);
        look_again();
      }));
}

}  // namespace gpl::peer
