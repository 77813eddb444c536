#include "core/state/state_change.h"

#include <algorithm>
#include <cassert>
#include <cstddef>
#include <limits>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "core/state/account_change.h"
#include "core/state/build_jobs.h"
#include "core/state/dependencies.h"
#include "core/state/failure_change.h"
#include "core/state/gang_change.h"
#include "core/state/outcome_text.h"
#include "core/state/run_records.h"
#include "core/state/service_change.h"
#include "core/state/slot_change.h"
#include "core/state/stored_tasks.h"
#include "gpl/core/call_grants.h"
#include "gpl/core/irreplaceable.h"
#include "gpl/core/text.h"

namespace gpl {
namespace {

/// Attempts at tasks of the range that were given up, and placed before this one.
std::vector<FencedAttempt> given_up_before(const State& state, JobId job, TaskRange tasks,
                                           AttemptId placing) {
  std::vector<FencedAttempt> found;
  const auto& fenced = state.index.fenced;
  for (auto at = fenced.lower_bound({job, tasks.first, AttemptId{}});
       at != fenced.end() && std::get<JobId>(*at) == job && std::get<TaskId>(*at) <= tasks.last;
       ++at) {
    const auto& [of_job, task, attempt] = *at;
    if (attempt < placing) found.push_back(*state.fenced.find({attempt, task}));
  }
  return found;
}

}  // namespace

bool is_news_that_ran(const State& state, const FencedAttempt& attempt) {
  const auto& [epoch, id, task] = attempt.fence;
  const auto before = given_up_before(state, attempt.job, {task, task}, id);
  return std::any_of(before.begin(), before.end(), [&, &of = id](const FencedAttempt& given_up) {
    if (given_up.ended_before == AttemptId{}) return !given_up.superseded;
    return of < given_up.ended_before;
  });
}

bool is_news_that_outlived(const State& state, const FencedAttempt& attempt) {
  if (attempt.superseded) return true;
  if (attempt.ended_before != AttemptId{}) return false;
  // Only what was placed by now can have run beside it.
  const AttemptId id = attempt.fence.attempt;
  const TaskId task = attempt.fence.task;
  const auto given_up = state.index.fenced.upper_bound({attempt.job, task, id});
  if (given_up != state.index.fenced.end() && std::get<JobId>(*given_up) == attempt.job &&
      std::get<TaskId>(*given_up) == task)
    return true;
  bool placed = false;
  for_each_of(state.index.by_job, attempt.job, [&](AttemptId other) {
    placed = placed || (other > id && has_task(state.placed.find(other)->tasks, task));
  });
  return placed;
}

void file_in_queue(State& state, const JobRecord& job) {
  state.index.take_from_queue(job);
  if (job.has_ended()) return;
  if (is_notification(*job.description) && !job.held && job.waiting_count > 0)
    state.index.notifications.insert(job.id);
  if (job.held || is_blocked(state, job) || is_notification(*job.description))
    state.index.off_the_queue.insert(place_of(job));
  else if (job.waiting_count > 0 && !(job.gang && job.under_way_count > 0))
    state.index.add_to_queue(job);
}

void StateChange::add_job(JobRecord job) {
  const JobId id = job.id;
  const JobShape& shape = job.description->shape;
  const Instant from = has_task_dependencies(job) ? once_unblocked : Instant{};
  for (const TaskRange& tasks : tasks_among(shape, tasks_of(shape)))
    state_.waiting.insert({id, tasks, from});
  job.waiting_count = count_tasks(shape);
  state_.index.add_live(job);
  state_.jobs.insert(std::move(job));
  wake_dependent(id);
}

JobRecord& StateChange::write_job(JobId job) { return state_.jobs.write(job); }

void StateChange::hold(JobId job, bool held) {
  write_job(job).held = held;
  review(job);
}

void StateChange::describe_anew(JobId job, JobDescription description) {
  JobRecord& record = write_job(job);
  state_.index.take_from_queue(record);
  record.description = std::make_shared<const JobDescription>(std::move(description));
  review(job);
}

void StateChange::place(JobId job, const command::Placing& placing, AttemptId slot) {
  for (const Instant from : waiting_from(state_.waiting, job))
    take_runs(state_.waiting, job, placing.tasks, from);
  if (!is_node_id(placing.tasks.first)) {
    JobRecord& record = write_job(job);
    record.waiting_count -= placing.tasks.count();
    record.under_way_count += placing.tasks.count();
  }
  const AttemptId id = state_.counters.next_attempt;
  ++state_.counters.next_attempt.value;
  PlacedTasks placed;
  placed.name = {state_.counters.epoch, id};
  placed.job = job;
  placed.tasks = {placing.tasks};
  placed.peer = placing.peer;
  placed.allocation = placing.allocation;
  placed.placed_at = at_;
  placed.slot = slot;
  state_.index.add(placed);
  start_charging(state_, placed);
  state_.placed.insert(std::move(placed));
  applied_.placed.push_back(id);
  review(job);
}

void StateChange::start(const PlacedTasks& placed, TaskId task, Instant at) {
  const JobId job = placed.job;
  const AttemptId id = placed.name.attempt;
  stored_tasks::record_peer(state_, placed);
  const std::uint32_t setup = run_records::record_setup(state_, placed);
  state_.placed.write(id).setup = setup;
  state_.placed.write(id).begun = PlacedTasks::Begun{task, at};
  note_run(job, {task, task}, id);
}

void StateChange::tell_to_end(const PlacedTasks& placed, TaskRange tasks) {
  const std::vector<TaskRange> there = common_tasks(placed.tasks, tasks);
  PlacedTasks& record = state_.placed.write(placed.name.attempt);
  for (const TaskRange& range : there) put_tasks(record.cancelled, range);
  take_tasks(*record.requeued, tasks);
}

void StateChange::backdate(const PlacedTasks& placed, Duration delay) {
  const Instant began_at = placed.begun ? placed.begun->at : placed.placed_at;
  if (delay > Duration{} && began_at < at_)
    backdated_ = {
        placed.job,
        std::max(began_at, at_ + milliseconds(-std::min(delay, longest_duration).count_ms))};
}

/// Other tasks of an array or a gang may have ended later.
Instant StateChange::end_time_of(JobId job) const {
  return backdated_ && backdated_->first == job &&
                 std::holds_alternative<Single>(state_.jobs.find(job)->description->shape)
             ? backdated_->second
             : at_;
}

/// The tasks are under way no more.
void StateChange::leave(const Part& part) {
  PlacedTasks& placed = state_.placed.write(part.placing);
  take_tasks(placed.tasks, part.tasks);
  take_tasks(placed.cancelled, part.tasks);
  take_tasks(*placed.requeued, part.tasks);
  take_tasks(*placed.killed, part.tasks);
  if (placed.begun && part.tasks.contains(placed.begun->task)) placed.begun.reset();
  // A task of a gang array is in progress until its last node leaves.
  if (JobRecord& job = write_job(placed.job);
      !job.task_gangs->contains(array_task_of(part.tasks.first)))
    job.under_way_count -= part.tasks.count();
  if (!placed.tasks.empty()) return;
  state_.index.remove(placed);
  // Unless its end is known, an attempt is charged until its peer became unreachable.
  const PeerRecord* peer = state_.peers.find(placed.peer);
  // The next call has used the slot since.
  const bool was_passed_on = is_ahead_by_default(*state_.jobs.find(placed.job)->description) &&
                             count_in_slot_after(state_, placed, 1) > 0;
  stop_charging(state_, placed,
                backdated_ && !was_passed_on ? std::optional(backdated_->second)
                : peer != nullptr            ? peer->down_at
                                             : std::nullopt);
  remove_from_slot(state_, part.placing, at_);
}

void StateChange::add_ended(JobId job, TaskRange tasks, const Outcome& outcome) {
  JobRecord& record = write_job(job);
  record.ended_count += tasks.count();
  if (!is_success(outcome)) record.failed_count += tasks.count();
  std::vector<TaskRange> others = {tasks};
  if (const auto* cancelled = std::get_if<Cancelled>(&outcome))
    for (const TaskRange& range : common_tasks(*record.pruned, tasks)) {
      take_tasks(others, range);
      *record.pruned_count += range.count();
      add_run(state_.ended,
              EndedTasks{job, range, Cancelled{cancelled->signal, {}, true}, end_time_of(job)});
    }
  for (const TaskRange& range : others)
    add_run(state_.ended, EndedTasks{job, range, outcome, end_time_of(job)});
  for_each_of(state_.index.task_dependents, job,
              [&](JobId dependent) { to_unblock_.emplace_back(dependent, tasks); });
  unsettled_.push_back(job);
}

void StateChange::record_worker(const PlacedTasks& placed, const Outcome& outcome) {
  JobRecord& job = write_job(placed.job);
  if (const PeerRecord* peer = state_.peers.find(placed.peer)) job.ran_on = peer->offer.name;
  const std::optional<Instant> began =
      placed.begun ? std::optional(placed.begun->at) : std::nullopt;
  if (!std::holds_alternative<Array>(job.description->shape))
    job.started_at = began;
  else
    job.started_at = std::min(job.started_at.value_or(began.value_or(placed.placed_at)),
                              began.value_or(placed.placed_at));
  if (std::holds_alternative<Array>(job.description->shape) && has_begun(outcome)) {
    const auto place = std::lower_bound(job.workers.begin(), job.workers.end(), placed.peer);
    if (place == job.workers.end() || *place != placed.peer) job.workers.insert(place, placed.peer);
  }
}

void StateChange::end(const Part& part, const Outcome& outcome) {
  const JobId id = state_.placed.find(part.placing)->job;
  record_worker(*state_.placed.find(part.placing), outcome);
  leave(part);
  add_ended(id, array_tasks_of(part.tasks), outcome);
  if (is_success(outcome) || !has_failed_too_often(id)) return;
  JobRecord& failed = write_job(id);
  if (failed.waiting_count + failed.under_way_count > 0) failed.failed_too_often = true;
  end_rest(id, Cancelled{});
}

/// What a person has cancelled is no failure.
bool StateChange::has_failed_too_often(JobId id) const {
  const JobRecord& job = *state_.jobs.find(id);
  const std::optional<std::uint64_t> most = job.description->max_failures;
  if (!most || job.failed_count < *most) return false;
  std::uint64_t failed = job.failed_count;
  for (const EndedTasks* run = run_from(state_.ended, id, TaskId{});
       run != nullptr && run->job == id; run = state_.ended.after(key_of(*run)))
    if (std::holds_alternative<Cancelled>(run->outcome)) failed -= run->tasks.count();
  return failed >= *most;
}

void StateChange::queue_again(const Part& part, Instant from) {
  const JobId job = state_.placed.find(part.placing)->job;
  leave(part);
  write_job(job).waiting_count += part.tasks.count();
  add_run(state_.waiting, WaitingTasks{job, array_tasks_of(part.tasks), from});
  review(job);
}

namespace {

/// All of these tasks: neighbours that were tried as often go together.
std::vector<RetriedTasks> tried_alike(const State& state, JobId job, TaskRange tasks) {
  std::vector<RetriedTasks> runs;
  while (tasks.first <= tasks.last) {
    const RetriedTasks* next = run_from(state.retried, job, tasks.first);
    RetriedTasks run{job, tasks};
    if (next != nullptr && next->tasks.first <= tasks.first)
      run = {job, {tasks.first, std::min(tasks.last, next->tasks.last)}, next->count, next->lost};
    else if (next != nullptr && next->tasks.first <= tasks.last)
      run.tasks.last = TaskId{next->tasks.first.value - 1};
    runs.push_back(run);
    tasks.first = TaskId{run.tasks.last.value + 1};
  }
  return runs;
}

}  // namespace

void StateChange::take_next_step(const Part& part, AttemptEnd attempt) {
  const JobId job = state_.placed.find(part.placing)->job;
  attempt.has_failed_too_often = state_.jobs.find(job)->description->retries > 0 &&
                                 !is_success(attempt.outcome) && has_failed_too_often(job);
  const auto step_after = [&](const RetriedTasks& earlier) {
    return next_step(*state_.jobs.find(job), attempt, earlier, at_);
  };
  // If even a first attempt would be the last, the tasks end together.
  if (const std::optional<Outcome> outcome = step_after({}).outcome) return end(part, *outcome);
  for (const RetriedTasks& run : tried_alike(state_, job, array_tasks_of(part.tasks))) {
    const Part alike = is_node_id(part.tasks.first) ? part : Part{part.placing, run.tasks};
    const NextStep step = step_after(run);
    if (step.outcome) {
      end(alike, *step.outcome);
      continue;
    }
    take_runs(state_.retried, job, run.tasks);
    add_run(state_.retried, step.attempts);
    queue_again(alike, step.from);
  }
}

void StateChange::queue_preempted(const Part& part, bool has_started) {
  if (!has_started) return queue_again(part, {});
  take_next_step(part, {.outcome = Cancelled{}, .was_interrupted = true});
}

namespace {

constexpr std::size_t max_cause_bytes = 200;

/// The record of a peer that cannot start the job's tasks right now. The pause starts at a second
/// and doubles, so that a brief shortage costs little and a full disk is not probed constantly.
RefusedBy paused_by(const JobRecord& job, PeerId peer, const Outcome& outcome, Instant now) {
  constexpr Duration longest = seconds(30);
  constexpr std::uint32_t max_doublings = 5;
  if (job.rules->has_fixed_pause) return {peer, now + longest};
  RefusedBy refusal{peer, {}};
  const auto earlier = std::ranges::find(job.refused_by, peer, &RefusedBy::peer);
  if (earlier != job.refused_by.end() && earlier->until && now < *earlier->until + longest) {
    // Tasks that were assigned together are refused together.
    if (!is_due(*earlier->until, now)) return *earlier;
    refusal.repeats = std::min(*earlier->repeats, max_doublings - 1) + 1;
  }
  refusal.until = now + std::min(longest, seconds(std::int64_t{1} << *refusal.repeats));
  if (const auto* failed = std::get_if<FailedToStart>(&outcome))
    refusal.cause = failed->message.substr(0, max_cause_bytes);
  return refusal;
}

}  // namespace

/// Of what its peer refused: another one is there that has not, or this one may take it later.
bool StateChange::may_begin_elsewhere(const Part& part, const TasksEnd& end) {
  if (end.refusal == TasksEnd::Refusal::none || end.refusal == TasksEnd::Refusal::given_back)
    return false;
  const PlacedTasks& placed = *state_.placed.find(part.placing);
  const PeerId refuses = placed.peer;
  const JobId id = placed.job;
  std::vector<RefusedBy> refused_by = state_.jobs.find(id)->refused_by;
  // A gang comes back to such a peer only for want of others. In an array, another task may have
  // been refused just now, so `is_last_resort` decides.
  if (state_.jobs.find(id)->gang && refuses_permanently(refused_by, refuses)) return false;
  std::erase_if(refused_by, [&](const RefusedBy& each) {
    // The pause of another peer is remembered for a while, so that its next one is longer.
    return each.peer == refuses || (each.until && is_due(*each.until, at_) &&
                                    (each.cause->empty() || *each.until + longest_pause < at_));
  });
  const bool is_for_now = end.refusal == TasksEnd::Refusal::not_now;
  const bool is_bound = !state_.jobs.find(id)->description->requirement.on.empty() ||
                        is_notification(*state_.jobs.find(id)->description);
  const std::vector<std::string>& excluded =
      *state_.jobs.find(id)->description->requirement.exclude;
  // Only the scheduler knows whether another peer could run a job that is looking for its data.
  if (*placed.allocation.is_last_resort && !is_for_now) return false;
  bool another = is_for_now || lacks_program(end.outcome) ||
                 needs_files_on_worker(state_.jobs.find(id)->description->spec);
  for (const PeerRecord* peer = state_.peers.first(); peer != nullptr && !is_bound && !another;
       peer = state_.peers.after(peer->id))
    another = peer->id != refuses && !peer->down_at && peer->offer.closed.empty() &&
              std::ranges::count(excluded, peer->offer.name) == 0 &&
              std::ranges::count(excluded, hex(peer->id.value)) == 0 &&
              std::none_of(refused_by.begin(), refused_by.end(), [&](const RefusedBy& each) {
                return each.peer == peer->id && !each.until;
              });
  if (!another) return false;
  refused_by.push_back(is_for_now ? paused_by(*state_.jobs.find(id), refuses, end.outcome, at_)
                                  : RefusedBy{refuses, std::nullopt});
  if (lacks_program(end.outcome))
    refused_by.back().cause =
        std::get<FailedToStart>(end.outcome).message.substr(0, max_cause_bytes);
  std::sort(refused_by.begin(), refused_by.end(),
            [](const RefusedBy& a, const RefusedBy& b) { return a.peer < b.peer; });
  write_job(id).refused_by = std::move(refused_by);
  return true;
}

namespace {

bool has_run(const Outcome& outcome) {
  return std::holds_alternative<Exited>(outcome) || std::holds_alternative<Signalled>(outcome) ||
         std::holds_alternative<TimedOut>(outcome);
}

/// The outcome of an attempt that its GPU idle limit or an eviction has ended, or nothing. An
/// attempt that ended by itself first keeps its own.
std::optional<Outcome> timeout_of(const PlacedTasks& placed, const Outcome& reported,
                                  bool has_started) {
  const auto* stopped = std::get_if<Cancelled>(&reported);
  if (stopped != nullptr && has_started && !placed.eviction.is_default() &&
      !requests_requeue(reported))
    return TimedOut{stopped->signal, {}, placed.eviction};
  if (stopped == nullptr || placed.idleness->stage != GpuIdleness::Stage::stopping)
    return std::nullopt;
  return TimedOut{stopped->signal, placed.idleness->limit};
}

/// The tasks among `tasks` that started, or may have started, before they ended in this way.
std::optional<TaskRange> started_among(const PlacedTasks& placed, TaskRange tasks,
                                       const TasksEnd& end) {
  if (end.began || has_begun(end.outcome) || std::holds_alternative<Lost>(end.outcome) ||
      !end.results.is_default())
    return tasks;
  if (placed.begun && tasks.contains(placed.begun->task))
    return TaskRange{placed.begun->task, placed.begun->task};
  return std::nullopt;
}

}  // namespace

/// An exit of what was cancelled is the command's own: it was done before the word to end reached
/// it, else the keeper reports that it was cancelled. What else it says of it is that it did end.
void StateChange::take_end(const Part& part, const TasksEnd& end) {
  PlacedTasks placed = *state_.placed.find(part.placing);
  if (waits_in_slot(placed))
    placed.allocation = find_slot_holder(state_, placed.slot_name())->allocation;
  if (*placed.freed) placed.allocation = **placed.freed;
  if (end.began || has_run(end.outcome)) note_run(placed.job, part.tasks, part.placing);
  if (const std::optional<TaskRange> started = started_among(placed, part.tasks, end))
    stored_tasks::record_end(state_, placed, *started, end);
  // A build is of use only on its own peer, so it is never queued again.
  if (is_build(*state_.jobs.find(placed.job)->description)) return this->end(part, end.outcome);
  const bool awaits_build = update_builds(state_, *this, placed, end, at_);
  record_result(state_, placed, part.tasks, end, at_);
  if (const auto& builds = *state_.jobs.find(placed.job)->program_builds;
      *end.program_build != 0 && builds.size() < 2 && !builds.contains(*end.program_build))
    state_.jobs.write(placed.job)
        .program_builds->emplace(*end.program_build, state_.peers.find(placed.peer)->offer.name);
  const bool is_node = is_gang(*state_.jobs.find(placed.job)->description);
  const std::optional<Outcome> timeout = timeout_of(
      placed, end.outcome, is_node || started_among(placed, part.tasks, end).has_value());
  if (requeue_request_of(end.outcome) == RequeueRequest::requeue_and_hold &&
      (is_node || !has_task(placed.cancelled, part.tasks.first)))
    hold(placed.job, true);
  if (is_node) {
    if (const auto* lost = std::get_if<Lost>(&end.outcome))
      return state_.jobs.find(placed.job)->gang ? lose_part(part, *lost)
                                                : lose_recorded({part}, *lost);
    if (placed.idleness->stage == GpuIdleness::Stage::stopping || !placed.eviction.is_default())
      return GangChange(*this).end_node(part, timeout.value_or(end.outcome), false);
    // A node may fail because another one was preempted a moment earlier.
    const bool is_preempted = *placed.is_preempted &&
                              !std::holds_alternative<TimedOut>(end.outcome) &&
                              !ends_if_preempted(*state_.jobs.find(placed.job));
    const bool is_returned = end.refusal == TasksEnd::Refusal::given_back &&
                             !state_.jobs.find(placed.job)->rules->keeps_nodes;
    return GangChange(*this).end_node(
        part, end.outcome,
        is_preempted || is_returned || awaits_build || may_begin_elsewhere(part, end));
  }
  if (is_service(*state_.jobs.find(placed.job)->description)) {
    if (const auto* lost = std::get_if<Lost>(&end.outcome)) return lose_part(part, *lost);
    return ServiceChange(*this).end_replica(placed, end);
  }
  const Outcome cancelled = std::holds_alternative<Exited>(end.outcome)
                                ? end.outcome
                                : Outcome{cancelled_by(end.outcome)};
  const JobDescription& description = *state_.jobs.find(placed.job)->description;
  const bool lacks_data =
      *placed.allocation.is_last_resort && end.refusal == TasksEnd::Refusal::cannot &&
      (*description.spec.worker_data || description.spec.staging == StagingMode::none ||
       *description.requirement.locked || lacks_program(end.outcome));
  std::vector<TaskRange> others{part.tasks};
  for (const TaskRange& range : common_tasks(*placed.requeued, part.tasks)) {
    take_tasks(placed.cancelled, range);
    if (std::holds_alternative<Lost>(end.outcome)) continue;
    queue_preempted({part.placing, range}, started_among(placed, range, end).has_value());
    take_tasks(others, range);
  }
  for (const TaskRange& range : common_tasks(placed.cancelled, part.tasks)) {
    this->end({part.placing, range}, cancelled);
    take_tasks(others, range);
  }
  for (const TaskRange& range : others) {
    const Part other{part.placing, range};
    if (const auto* lost = std::get_if<Lost>(&end.outcome))
      lose_recorded({other}, *lost);
    else if (timeout)
      take_next_step(other, {*timeout});
    else if (requests_requeue(end.outcome))
      queue_preempted(other, true);
    else if (*placed.is_preempted && std::holds_alternative<Cancelled>(end.outcome))
      queue_preempted(other, started_among(placed, range, end).has_value());
    else if (awaits_build || end.refusal == TasksEnd::Refusal::given_back ||
             may_begin_elsewhere(other, end))
      queue_again(other, {});
    else if (lacks_data)
      this->end(other, end.outcome);
    else
      take_next_step(other, {end.outcome});
  }
  if (lacks_data && state_.jobs.find(placed.job)->waiting_count > 0)
    end_waiting(placed.job, {TaskId{0}, TaskId{last_task}}, end.outcome);
}

void StateChange::fence_off(const FencedAttempt& attempt) {
  if (state_.fenced.size() == most_fenced) forget(FencedAttempt(*state_.fenced.first()));
  state_.index.add(attempt);
  state_.fenced.insert(attempt);
}

void StateChange::forget(const FencedAttempt& attempt) {
  state_.index.remove(attempt);
  state_.fenced.erase(key_of(attempt));
}

void StateChange::note_run(JobId job, TaskRange tasks, AttemptId placing) {
  for (const FencedAttempt& fenced : given_up_before(state_, job, tasks, placing)) {
    if (fenced.ended_before == AttemptId{}) {
      if (!fenced.superseded) state_.fenced.write(key_of(fenced)).superseded = true;
    } else if (placing < fenced.ended_before) {
      record_overlap(fenced);
    }
  }
}

// Whether another has run is told by its keeper, which may be out of reach: the news is kept.
void StateChange::note_outlived(const FencedAttempt& attempt) {
  if (attempt.superseded) return record_overlap(attempt);
  state_.fenced.write(key_of(attempt)).ended_before = state_.counters.next_attempt;
}

void StateChange::record_overlap(const FencedAttempt& attempt) {
  const TaskId task = attempt.fence.task;
  std::vector<TaskId>& overlaps = write_job(attempt.job).overlaps;
  const auto place = std::lower_bound(overlaps.begin(), overlaps.end(), task);
  if (place == overlaps.end() || *place != task) overlaps.insert(place, task);
  applied_.overlaps.push_back({attempt.job, task});
  forget(attempt);
}

/// Of one fate: all cancelled, or none.
void StateChange::lose_part(const Part& part, const Lost& lost) {
  const PlacedTasks placed = *state_.placed.find(part.placing);
  const OnLoss on_loss = state_.jobs.find(placed.job)->description->on_loss;
  // No other attempt is made at the tasks of others: none can run beside them.
  if (on_loss == OnLoss::retry) {
    const std::uint64_t count = std::min<std::uint64_t>(part.tasks.count(), most_fenced);
    for (std::uint64_t i = 0; i < count; ++i)
      fence_off({placed.attempt_at({part.tasks.first.value + i}), placed.job, false, {}});
  }
  if (is_gang(*state_.jobs.find(placed.job)->description))
    return GangChange(*this).end_node(part, lost, false);
  if (is_service(*state_.jobs.find(placed.job)->description))
    return ServiceChange(*this).end_replica(placed, {part.tasks, lost});
  if (has_task(placed.cancelled, part.tasks.first)) return end(part, Cancelled{});
  take_next_step(part, {.outcome = lost, .has_started = placed.begun.has_value()});
}

void StateChange::lose(const std::vector<Part>& parts, const std::string& why, bool is_gone) {
  for (const Part& part : parts) {
    const PlacedTasks& placed = *state_.placed.find(part.placing);
    for (const TaskRange& range : common_tasks(placed.tasks, part.tasks))
      stored_tasks::record_attempts(state_, placed, range, {});
  }
  lose_recorded(parts, Lost{why, is_gone});
}

void StateChange::lose_recorded(const std::vector<Part>& parts, const Lost& lost) {
  std::set<JobId> failed;
  for (const Part& part : parts) {
    // A lost task may still be running, so its loss policy decides instead of a requeue.
    for (const TaskRange& range :
         common_tasks(*state_.placed.find(part.placing)->requeued, part.tasks))
      take_tasks(state_.placed.write(part.placing).cancelled, range);
    const PlacedTasks placed = *state_.placed.find(part.placing);
    const OnLoss on_loss = state_.jobs.find(placed.job)->description->on_loss;
    // A lost node is already being stopped if another node has reported its failure first.
    const GangTry* gang = state_.jobs.find(placed.job)->gang_at(placed.tasks.front().first);
    const bool is_wanted_node = gang != nullptr && !*gang->is_cancelled;
    std::vector<TaskRange> others = common_tasks(placed.tasks, part.tasks);
    for (const TaskRange& range : common_tasks(placed.cancelled, part.tasks)) {
      lose_part({part.placing, range}, lost);
      take_tasks(others, range);
    }
    for (const TaskRange& range : others) lose_part({part.placing, range}, lost);
    const JobRecord& job = *state_.jobs.find(placed.job);
    if (on_loss == OnLoss::fail && (is_wanted_node || !others.empty()) && !job.gang &&
        !is_service(*job.description) && !follows_restarts(job))
      failed.insert(placed.job);
  }
  for (const JobId job : failed)
    end_rest(job,
             FailedToStart{0, 125, outcome_text::not_started_after_loss(state_.rules, lost.why)});
}

/// A job that must not lose an attempt, or has failed too often: what has not begun never will,
/// what runs is ended.
void StateChange::end_rest(JobId job, const Outcome& of_waiting) {
  end_waiting(job, {TaskId{0}, TaskId{last_task}}, of_waiting);
  GangChange(*this).cancel_tasks(job, all_task_ids);
  for_each_of(state_.index.by_job, job, [&](AttemptId id) {
    tell_to_end(PlacedTasks(*state_.placed.find(id)), all_task_ids);
  });
}

void StateChange::end_waiting(JobId job, TaskRange tasks, const Outcome& outcome) {
  for (const Instant from : waiting_from(state_.waiting, job)) {
    for (const WaitingTasks& run : take_runs(state_.waiting, job, tasks, from)) {
      write_job(job).waiting_count -= run.tasks.count();
      add_ended(job, run.tasks, outcome);
    }
  }
  review(job);
}

/// About two seconds of work, and never far from what was tried.
void StateChange::adapt_batch(JobId job, std::uint64_t count, Duration took) {
  constexpr std::uint64_t aim_ms = 2000;
  constexpr std::uint64_t most_faster = 8;
  const JobRecord& record = *state_.jobs.find(job);
  if (!std::holds_alternative<Array>(record.description->shape) || is_gang(*record.description) ||
      took < Duration{})
    return;
  const std::uint64_t ms = std::max<std::uint64_t>(static_cast<std::uint64_t>(took.count_ms), 1);
  const std::uint64_t most =
      std::min(command::most_tasks_of_placing, std::uint64_t{record.batch} * most_faster);
  const std::uint64_t fit = std::clamp<std::uint64_t>(
      std::min(count, command::most_tasks_of_placing) * aim_ms / ms, 1, most);
  if (fit != record.batch) write_job(job).batch = static_cast<std::uint32_t>(fit);
}

void StateChange::forget(JobId job) {
  const JobRecord record = *state_.jobs.find(job);
  const TaskRange tasks = tasks_of(record.description->shape);
  take_runs(state_.ended, job, tasks);
  take_runs(state_.retried, job, tasks);
  stored_tasks::erase(state_, record);
  run_records::remove_packages(state_, record);
  auto& fenced = state_.index.fenced;
  for (auto at = fenced.lower_bound({job, TaskId{}, AttemptId{}});
       at != fenced.end() && std::get<JobId>(*at) == job; at = fenced.erase(at))
    state_.fenced.erase({std::get<AttemptId>(*at), std::get<TaskId>(*at)});
  state_.index.requests.erase(record.request);
  state_.index.ends.erase({record.end_number, job});
  state_.jobs.erase(job);
}

void StateChange::review(JobId job) { file_in_queue(state_, *state_.jobs.find(job)); }

// A list and not a recursion: a chain of jobs may be as long as the queue.
void StateChange::settle() {
  while (!unsettled_.empty() || !to_unblock_.empty()) {
    if (!to_unblock_.empty()) {
      const auto [dependent, tasks] = to_unblock_.back();
      to_unblock_.pop_back();
      unblock(dependent, tasks);
      continue;
    }
    const JobId id = unsettled_.back();
    unsettled_.pop_back();
    const JobRecord& job = *state_.jobs.find(id);
    if (job.waiting_count == 0 && job.under_way_count == 0 && !job.has_ended())
      finish(write_job(id));
  }
  std::sort(applied_.ended.begin(), applied_.ended.end());
}

void StateChange::finish(JobRecord& job) {
  state_.index.touch(job);
  job.ended_at = end_time_of(job.id);
  trim_failure_history(job);
  job.end_number = state_.index.ends.empty() ? 1 : state_.index.ends.rbegin()->first + 1;
  state_.index.end(job);
  JobDescription row = abridged(*job.description);
  if (const JobSpec& spec = job.description->spec; !job.rules->hides_spawn && is_spawned_call(spec))
    row.spec.outputs = {*std::ranges::find_if(spec.outputs, is_value_path)};
  if (row != *job.description) {
    applied_.abridged.emplace_back(job.id, *job.description);
    job.description = std::make_shared<const JobDescription>(std::move(row));
    job.is_abridged = true;
  }
  applied_.ended.push_back(job.id);
  std::vector<JobId> dependents;
  for_each_of(state_.index.dependents, job.id, [&](JobId id) { dependents.push_back(id); });
  for (const JobId dependent : dependents) wake_dependent(dependent);
}

// Waiting for ever for what cannot happen helps nobody: who follows the job would wait with it, and
// those that depend on it too. It ends as a job that could not be started, as make gives up the
// targets above one that failed, and Slurm with kill_invalid_depend.
void StateChange::wake_dependent(JobId id) {
  const JobRecord& job = *state_.jobs.find(id);
  for (const Dependency& dependency : job.description->after) {
    const JobRecord& on = *state_.jobs.find(dependency.job);
    if (dependency.after == After::each || !on.has_ended() || is_satisfied(state_, dependency, job))
      continue;
    return end_waiting(
        id, tasks_of(job.description->shape),
        FailedToStart{0, 125,
                      outcome_text::dependency_unmet(state_.rules, dependency, on.has_failed())});
  }
  if (has_task_dependencies(job)) unblock(id, tasks_of(job.description->shape));
  review(id);
}

void StateChange::unblock(JobId id, TaskRange among) {
  for (const auto& [tasks, unmet, is_pruned] :
       find_unblocked(state_, *state_.jobs.find(id), among)) {
    if (is_pruned) {
      put_tasks(*write_job(id).pruned, tasks);
      end_waiting(id, tasks, Cancelled{});
      continue;
    }
    if (unmet != nullptr) {
      end_waiting(
          id, tasks,
          FailedToStart{0, 125, outcome_text::dependency_unmet(state_.rules, *unmet, true)});
      continue;
    }
    take_runs(state_.waiting, id, tasks, once_unblocked);
    add_run(state_.waiting, WaitingTasks{id, tasks, {}});
  }
  review(id);
}

}  // namespace gpl
