#include "peer/execution/handover/handover.h"

#include <algorithm>
#include <utility>

#include "gpl/core/copies.h"
#include "gpl/core/requeue.h"
#include "gpl/core/text.h"

namespace gpl::peer {
namespace {

/// Tasks that end within this time share a request, and so the holder's syncs.
constexpr Duration handover_batch_delay = milliseconds(250);
constexpr int handover_quick_retries = 30;
/// A holder that only restarts should still get the output of a cancelled job.
constexpr int handover_failures_before_skip = 5;
constexpr int handover_failures_per_warning = 60;

}  // namespace

bool may_skip_handover(const ClusterState& state, const Fence& attempt) {
  const PlacedTasks* placed = state.find_under_way(attempt);
  return placed == nullptr ||
         (has_task(placed->cancelled, attempt.task) && !*placed->is_preempted &&
          !is_being_requeued(*state.find_job(placed->job), *placed));
}

Handover::Handover(Dependencies dependencies) : deps_(std::move(dependencies)) {}

void Handover::add(JobId job, const wire::HandedAttempt& attempt, TaskResults results) {
  const Fence& fence = attempt.attempt;
  if (const auto [entry, is_new] = entries_.try_emplace(fence, Entry{results}); !is_new) {
    if (entry->second.is_finished) deps_.finished(fence, entry->second.results);
    return;
  }
  const ClusterState* state = deps_.replicated.known_state();
  const PlacedTasks* placed = state != nullptr ? state->find_under_way(fence) : nullptr;
  Queue& queue = queues_[job];
  queue.waiting.push_back(attempt);
  if (placed == nullptr || *placed->is_preempted || placed->tasks.back().last == fence.task)
    queue.is_urgent = true;
  if (queue.sent.empty() && queue.failures == 0) schedule(job);
}

bool Handover::is_adopted(const Fence& attempt) const {
  const auto entry = entries_.find(attempt);
  return entry != entries_.end() && *entry->second.results.holder != PeerId{};
}

void Handover::schedule(JobId job) {
  Queue& queue = queues_.at(job);
  const bool is_due = queue.is_urgent || queue.waiting.size() >= wire::HandOver::max_attempts;
  if (is_due || !queue.next_request.pending())
    queue.next_request = deps_.local.loop.after(is_due ? Duration{} : handover_batch_delay,
                                                [this, job] { send(job); });
}

void Handover::send(JobId job) {
  const ClusterState* state = deps_.replicated.known_state();
  if (state == nullptr) return failed(job, {Code::busy, "the write-ahead log is not open"});
  Queue& queue = queues_.at(job);
  // One attempt whose files fit nowhere must not hold back the others.
  const std::size_t batch_size = queue.failures > 0 ? 1 : wire::HandOver::max_attempts;
  for (const wire::HandedAttempt& each : std::exchange(queue.waiting, {})) {
    if (state->find_under_way(each.attempt) == nullptr ||
        (queue.failures >= handover_failures_before_skip &&
         may_skip_handover(*state, each.attempt)))
      finish(each.attempt, PeerId{});
    else if (queue.sent.size() < batch_size)
      queue.sent.push_back(each);
    else
      queue.waiting.push_back(each);
  }
  if (queue.sent.empty()) return static_cast<void>(queues_.erase(job));
  queue.is_urgent = !queue.waiting.empty();

  std::vector<PeerId> holders = deps_.mesh.trusted(state->find_job(job)->submitter.peer);
  std::erase_if(holders, [&](PeerId peer) { return !can_adopt_results(*state, peer); });
  deps_.far.ask_in_turn<wire::Done>(
      std::move(holders), wire::HandOver{job, queue.sent},
      ticket_.guard([this, job](PeerId holder, const Result<wire::Done>& response) {
        response.ok() ? accepted(job, holder) : failed(job, response.error());
      }),
      {Code::not_found, "no permanent peer is connected"});
}

void Handover::accepted(JobId job, PeerId holder) {
  Queue& queue = queues_.at(job);
  if (std::exchange(queue.failures, 0) > 0)
    deps_.local.tell("handed over the results of " + name_of_job(job));
  for (const wire::HandedAttempt& each : std::exchange(queue.sent, {}))
    finish(each.attempt, holder);
  if (queue.waiting.empty())
    queues_.erase(job);
  else
    schedule(job);
}

void Handover::failed(JobId job, const Error& error) {
  Queue& queue = queues_.at(job);
  if (queue.failures++ % handover_failures_per_warning == 0)
    deps_.local.note("cannot hand over the results of " + name_of_job(job) +
                     ", so its outcome waits: " + error.message);
  for (const wire::HandedAttempt& each : std::exchange(queue.sent, {}))
    queue.waiting.push_back(each);
  const Duration delay = queue.failures < handover_quick_retries ? seconds(1) : seconds(10);
  queue.next_request = deps_.local.loop.after(delay, [this, job] { send(job); });
}

void Handover::finish(const Fence& attempt, PeerId holder) {
  const auto entry = entries_.find(attempt);
  if (entry == entries_.end()) return;
  entry->second.is_finished = true;
  entry->second.results.holder = holder;
  deps_.finished(attempt, entry->second.results);
}

}  // namespace gpl::peer
