// A worker's rule for command::FreeResources.

#include <algorithm>

#include "gpl/core/worker.h"

namespace gpl {
namespace {

/// Small results are durable by then, and so need no further log entry.
constexpr Duration release_delay = milliseconds(20);
/// Jobs must not produce results faster than the machine can store them.
constexpr std::ptrdiff_t max_unsaved_per_card = 2;

/// Whether the outcome lets more GPU work of this job or its pipeline start. That work would lose
/// its turn to a later job if the cards were free first.
bool has_gpu_successor(const ClusterState& state, const JobRecord& job, const Outcome& outcome) {
  if (requests_requeue(outcome) || (job.description->retries > 0 && outcome != Outcome{Exited{0}}))
    return true;
  // The array's next task takes the cards, unless its limit is reached.
  if (job.waiting_count > 0 && std::holds_alternative<Array>(job.description->shape))
    return state.placings_left(job.id) == 0;
  constexpr std::size_t max_examined = 1024;
  return state.has_dependents(job.id) &&
         std::ranges::any_of(state.off_the_queue(max_examined), [&](JobId id) {
           const JobDescription& other = *state.find_job(id)->description;
           return other.requirement.gpus > 0 &&
                  std::ranges::count(other.after, job.id, &Dependency::job) > 0;
         });
}

}  // namespace

/// Whether all tasks have run to their end, and the results of one are not durable yet.
bool Worker::is_only_saving(const PlacedTasks& placed, bool must_succeed) const {
  bool is_saving = false;
  for (const TaskRange& range : placed.tasks)
    for (TaskId task = range.first; task <= range.last; ++task.value) {
      const auto found = known_.find(placed.attempt_at(task));
      if (found == known_.end()) return false;
      const Known& known = found->second;
      if (!known.ended || !known.ended->started_at ||
          std::holds_alternative<Lost>(known.ended->outcome))
        return false;
      if (must_succeed && known.ended->outcome != Outcome{Exited{0}}) return false;
      is_saving = is_saving || known.save == Known::Save::asked ||
                  (known.save == Known::Save::not_asked && known.left_something);
    }
  return is_saving;
}

void Worker::free_resources(const WorkerView& view, const std::vector<AttemptId>& assignments) {
  const ClusterState& state = view.state;
  if (state.feature_level() < command::FreeResources::added_in) return;
  const PeerRecord& self = *state.find_peer(self_);
  // A new incarnation starts nothing until the earlier outcomes have been reported.
  if (self.life != life_ || self.down_at) return;
  std::ptrdiff_t allowed = max_unsaved_per_card * std::ssize(self.offer.accelerators);
  for (const AttemptId id : assignments)
    if (*state.find_placed(id)->freed) --allowed;

  for (const AttemptId id : assignments) {
    if (allowed <= 0) return;
    const PlacedTasks& placed = *state.find_placed(id);
    const JobDescription& job = *state.find_job(placed.job)->description;
    // The scheduler must know of a failure before it gives the card to the array's next task.
    const bool must_succeed = std::holds_alternative<Array>(job.shape) && !*placed.is_preempted;
    if (placed.allocation.devices.empty() || is_service(job) || !placed.slot.is_default() ||
        state.count_behind(placed, 1) > 0 || !is_only_saving(placed, must_succeed))
      continue;
    const Fence last = placed.attempt_at(placed.tasks.back().last);
    std::optional<Moment>& since = rows_.at(placed.name).saves_since;
    if (!since) since = view.clocks.now;
    if (const Moment due = *since + release_delay; view.clocks.now < due) {
      wake(due);
      continue;
    }
    if (!*placed.is_preempted &&
        has_gpu_successor(state, *state.find_job(placed.job), known_.at(last).ended->outcome))
      continue;
    report(command::FreeResources{placed.name, delay_of(view, last), view.clocks.at});
    is_urgent_ = true;
    --allowed;
  }
}

}  // namespace gpl
