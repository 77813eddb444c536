#include "core/state/dependencies.h"
#include "core/state/inherited_checkpoints.h"
#include "core/state/state_change.h"

#include <algorithm>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "core/pool/pool_change.h"
#include "core/roster/roster_change.h"
#include "core/state/account_change.h"
#include "core/state/gang_change.h"
#include "core/state/outcome_text.h"
#include "core/state/oversight_change.h"
#include "core/state/run_records.h"
#include "core/state/service_change.h"
#include "gpl/core/claimant.h"
#include "gpl/core/fair_share.h"
#include "gpl/core/job_kind.h"
#include "gpl/core/service.h"
#include "gpl/core/session_edits.h"
#include "gpl/core/text.h"

namespace gpl {
namespace {

std::string placing_words(TaskRange tasks) {
  if (tasks.first == tasks.last) return "task " + std::to_string(tasks.first.value);
  return "tasks " + std::to_string(tasks.first.value) + " to " + std::to_string(tasks.last.value);
}

Error not_under_way(const PlacingName& name, TaskRange tasks) {
  return Error{Code::not_found, placing_words(tasks) + " of assignment " +
                                    std::to_string(name.attempt.value) + " of epoch " +
                                    std::to_string(name.epoch) +
                                    (tasks.first == tasks.last ? " is" : " are") +
                                    " not in progress (already reported, or declared lost)"};
}

Status check_job_takes(const State& state, const JobRecord& job) {
  const std::string name = name_of_job(job.id);
  if (job.has_ended()) return Error{Code::invalid, name + " has ended"};
  if (job.held) return Error{Code::invalid, name + " is held. Release it first"};
  if (*job.is_deferred) return Error{Code::invalid, name + " is waiting for its begin time"};
  if (is_blocked(state, job))
    return Error{Code::invalid, name + " is waiting for a job that it depends on"};
  const auto limit = limit_of(*job.description);
  if (limit && count_placings(state, job.id) >= *limit)
    return Error{Code::busy,
                 name + " has reached its limit of " + counted(*limit, "concurrent task")};
  return success();
}

/// Since when does not matter: who places them has looked at that.
Status check_tasks(const State& state, const JobRecord& job, TaskRange tasks) {
  if (tasks.first > tasks.last)
    return Error{Code::invalid, "invalid task range: the last task is lower than the first"};
  const std::vector<Instant> moments = waiting_from(state.waiting, job.id);
  if (std::none_of(moments.begin(), moments.end(), [&](Instant from) {
        const WaitingTasks* run = run_of(state.waiting, job.id, tasks.first, from);
        return from != once_unblocked && run != nullptr && run->tasks.contains(tasks.last);
      }))
    return Error{Code::invalid,
                 placing_words(tasks) + " of job " + std::to_string(job.id.value) +
                     (tasks.first == tasks.last ? " is not queued" : " are not all queued")};
  if (tasks.count() > command::most_tasks_of_placing)
    return Error{Code::too_large, std::to_string(tasks.count()) +
                                      " tasks in one assignment exceed the limit of " +
                                      std::to_string(command::most_tasks_of_placing)};
  return success();
}

const FencedAttempt* find_given_up(const State& state, const Fence& fence) {
  const FencedAttempt* found = state.fenced.find({fence.attempt, fence.task});
  return found != nullptr && found->fence == fence ? found : nullptr;
}

/// The keepers of attempts that were given up say that they ran on after their leases. The outcomes
/// are refused, but not the news when others may have run meanwhile. Whether there was any.
bool note_that_outlived(State& state, const command::Report& report, const TasksEnd& end,
                        StateChange& change) {
  if (!end.outlived_lease) return false;
  std::vector<FencedAttempt> given_up;
  const auto& [epoch, id] = report.placing;
  const FencedAttempt* found = state.fenced.find({id, end.tasks.first});
  if (found == nullptr) found = state.fenced.after({id, end.tasks.first});
  for (; found != nullptr && found->fence.attempt == id && found->fence.task <= end.tasks.last;
       found = state.fenced.after(key_of(*found)))
    if (found->fence.epoch == epoch && is_news_that_outlived(state, *found))
      given_up.push_back(*found);
  for (const FencedAttempt& attempt : given_up) change.note_outlived(attempt);
  return !given_up.empty();
}

Status check_report(const command::Report& report) {
  const TasksEnd* before = nullptr;
  for (const TasksEnd& end : report.ends) {
    if (Status valid = validate(end.outcome); !valid.ok()) return valid;
    if (end.tasks.first > end.tasks.last || (before && before->tasks.last >= end.tasks.first))
      return Error{Code::invalid, "the tasks in the report are not in ascending order"};
    before = &end;
  }
  if (before == nullptr) return Error{Code::invalid, "the report contains no tasks"};
  return success();
}

Status check_submit(const State& state, const JobDescription& job) {
  Status valid = validate(job);
  if (!valid.ok()) return valid;
  if (is_notification(job))
    return Error{Code::invalid, "a notification cannot be submitted or rerun by itself"};
  if (is_build(job))
    return Error{Code::invalid,
                 "the build of an environment cannot be submitted or rerun by itself. Rerun " +
                     name_of_job(*job.builds_for)};
  for (const Dependency& dependency : job.after) {
    if (state.jobs.find(dependency.job) == nullptr) {
      Error error = no_such_job(dependency.job);
      error.message = "after: " + error.message;
      return error;
    }
  }
  return check_service_names(state, job);
}

Status check_known(const State& state, JobId id) {
  if (state.jobs.find(id) == nullptr) return no_such_job(id);
  return success();
}

// Holding what has ended would be a word without effect that sounds like one.
Status check_live(const State& state, JobId id) {
  const JobRecord* job = state.jobs.find(id);
  if (job == nullptr) return no_such_job(id);
  if (job->has_ended()) return Error{Code::invalid, name_of_job(id) + " has ended"};
  return success();
}

/// Holding a job again keeps its lock.
Status set_held(State& state, const command::Hold& change, bool held, Effect& effect) {
  const JobId id = change.job;
  Status live = check_live(state, id);
  if (!live.ok()) return live;
  const JobOversight* oversight = state.jobs.find(id)->oversight->get();
  const bool was_locked = oversight != nullptr && oversight->is_hold_locked;
  const bool is_locked = held && (was_locked || *change.locks);
  if (is_locked != was_locked && !change.by->is_admin)
    return Error{Code::denied, held ? "only an administrator can use --lock"
                                    : name_of_job(id) + " is " + format_hold(id, oversight)};
  effect.changed = state.jobs.find(id)->held != held || is_locked != was_locked;
  if (!effect.changed) return success();
  StateChange(state, effect.applied, change.at).hold(id, held);
  record_action(state, id, {change.by->name, held ? "hold" : "release", "", change.at});
  if (Boxed<JobOversight>& stored = *state.jobs.write(id).oversight; is_locked != was_locked)
    (stored ? *stored : stored.emplace()).is_hold_locked = is_locked;
  return success();
}

using Part = StateChange::Part;

/// All that is placed there, of jobs that are wanted.
template <class Wanted>
std::vector<Part> parts_on(const State& state, PeerId peer, Wanted&& wanted) {
  std::vector<Part> parts;
  for_each_of(state.index.by_peer, peer, [&](AttemptId id) {
    if (wanted(*state.jobs.find(state.placed.find(id)->job)->description))
      parts.push_back({id, all_task_ids});
  });
  return parts;
}

// Those of the list that are still under way, each once: some may have ended since the list was
// made. One that is another peer's is a mistake.
Result<std::vector<Part>> parts_of_list(const State& state, PeerId peer,
                                        std::vector<PlacingName> names) {
  if (state.peers.find(peer) == nullptr) return no_such_peer(peer);
  std::sort(names.begin(), names.end());
  names.erase(std::unique(names.begin(), names.end()), names.end());
  std::vector<Part> parts;
  for (const PlacingName& name : names) {
    const PlacedTasks* placed = find_placing(state, name);
    if (placed == nullptr) continue;
    const std::string words = "assignment " + std::to_string(name.attempt.value);
    if (placed->peer != peer)
      return Error{Code::invalid, words + " is on peer " + std::to_string(placed->peer.value) +
                                      ", not on peer " + std::to_string(peer.value)};
    if (state.jobs.find(placed->job)->description->on_loss != OnLoss::retry)
      return Error{Code::invalid,
                   words + " has no lease because its job does not use --on-loss retry"};
    parts.push_back({name.attempt, all_task_ids});
  }
  if (parts.empty())
    return Error{Code::not_found,
                 "none of these assignments is in progress on peer " + std::to_string(peer.value)};
  return parts;
}

}  // namespace

Status check_placing(const State& state, const JobRecord& job, const command::Placing& placing,
                     Instant at) {
  Status takes = check_job_takes(state, job);
  if (!takes.ok()) return takes;
  Status tasks = check_tasks(state, job, placing.tasks);
  if (!tasks.ok()) return tasks;
  const PeerRecord* peer = state.peers.find(placing.peer);
  if (peer == nullptr) return no_such_peer(placing.peer);
  if (peer->down_at) return Error{Code::busy, peer->offer.name + " is unreachable"};
  if (is_departing(peer->offer)) return Error{Code::busy, peer->offer.name + " is leaving"};
  if (!peer->rules->empty() &&
      access_to(*peer->rules, placing.allocation,
                claimant_of(*job.description, person_of(job), state.rules), at) == Access::barred)
    return Error{Code::busy, peer->offer.name + " is reserved"};
  if (is_service(*job.description))
    if (Status fits = check_replica(state, job, placing); !fits.ok()) return fits;
  Status free = check_free(peer->offer, state.index.load_of(peer->id), placing.allocation);
  if (free.ok()) return check_caps(state, job, amounts_of(placing.allocation));
  return Error{free.error().code, peer->offer.name + ": " + free.error().message};
}

Status apply(State& state, const command::Place& place, Effect& effect) {
  const JobRecord* job = state.jobs.find(place.job);
  if (job == nullptr) return no_such_job(place.job);
  if (is_gang(*job->description))
    return Error{Code::invalid, "all nodes of a gang must be assigned together"};
  Status fits = check_placing(state, *job, place.placing, place.at);
  if (!fits.ok()) return fits;
  StateChange(state, effect.applied, place.at).place(place.job, place.placing);
  return success();
}

/// The keeper of an attempt that was given up says that it ran: news when another one has.
Status apply(State& state, const command::Start& start, Effect& effect) {
  const Fence& fence = start.attempt;
  const TaskRange task{fence.task, fence.task};
  StateChange change(state, effect.applied, start.at);
  const PlacedTasks* placed = find_placing(state, fence.placing());
  if (placed != nullptr && has_task(placed->tasks, fence.task)) {
    effect.changed = !placed->begun || placed->begun->task != fence.task;
    if (effect.changed) change.start(PlacedTasks(*placed), fence.task, start.at);
    return success();
  }
  const FencedAttempt* found = find_given_up(state, fence);
  if (found == nullptr || !is_news_that_ran(state, *found))
    return not_under_way(fence.placing(), task);
  effect.applied.given_up = true;
  change.note_run(found->job, task, fence.attempt);
  return success();
}

Status apply(State& state, const command::Report& report, Effect& effect) {
  if (Status valid = check_report(report); !valid.ok()) return valid;
  StateChange change(state, effect.applied, report.at);
  std::uint64_t taken = 0;
  bool some_came_back = false;
  std::optional<JobId> job;
  const TaskId first = report.ends.front().tasks.first;
  if (const PlacedTasks* placed = find_placing(state, report.placing);
      placed != nullptr && !placed->begun && report.began_at && has_task(placed->tasks, first))
    change.start(PlacedTasks(*placed), first, *report.began_at);
  if (const PlacedTasks* placed = find_placing(state, report.placing))
    change.backdate(*placed, *report.delay);
  for (const TasksEnd& end : report.ends) {
    const PlacedTasks* placed = find_placing(state, report.placing);
    if (placed != nullptr) job = placed->job;
    const std::vector<TaskRange> ranges =
        placed != nullptr ? common_tasks(placed->tasks, end.tasks) : std::vector<TaskRange>();
    for (const TaskRange& range : ranges) {
      change.take_end({report.placing.attempt, range}, end);
      taken += range.count();
      if (end.refusal == TasksEnd::Refusal::given_back) some_came_back = true;
    }
    if (note_that_outlived(state, report, end, change)) effect.applied.given_up = true;
  }
  if (taken == 0 && !effect.applied.given_up)
    return not_under_way(report.placing,
                         {report.ends.front().tasks.first, report.ends.back().tasks.last});
  // Then those before them say nothing of how long the next ones take.
  if (taken > 0) change.adapt_batch(*job, some_came_back ? 0 : taken, report.took);
  if (taken > 0) effect.applied.reported = job;
  change.settle();
  return success();
}

Error no_such_job(JobId id) {
  return Error{
      Code::not_found,
      name_of_job(id) + " not found: it never existed, or it ended and its record has expired"};
}

/// A submit that was sent twice makes one job.
Status apply(State& state, const command::Submit& submit, Effect& effect) {
  const auto told = state.index.requests.find(submit.request);
  if (told != state.index.requests.end()) {
    effect.applied.job = told->second;
    effect.changed = false;
    return success();
  }
  if (std::ranges::count(state.counters.withdrawn, submit.request) > 0)
    return Error{Code::invalid, "the submission was withdrawn by its submitter"};
  if (*submit.lowest_id > command::Submit::max_lowest_id)
    return Error{Code::invalid, "the job's number is too large"};
  Status fits = check_submit(state, submit.job);
  if (!fits.ok()) return fits;

  JobRecord job = new_job(state);
  job.id = std::max(state.counters.next_job, *submit.lowest_id);
  job.request = submit.request;
  job.submitter = submit.submitter;
  job.description = std::make_shared<const JobDescription>(submit.job);
  job.submitted_at = submit.at;
  job.held = submit.job.held;
  job.is_deferred = begin_time_of(submit.job.spec) > submit.at;
  if (Status added = add_singleton_dependencies(state, job); !added.ok()) return added;
  if (Status resumed = inherit_checkpoints(state, job); !resumed.ok()) return resumed;
  state.counters.next_job = JobId{job.id.value + 1};
  effect.applied.job = job.id;
  StateChange change(state, effect.applied, submit.at);
  if (is_service(submit.job)) job.service->emplace().person = person_of_service(state, submit);
  for (const ServiceUse& use : *submit.job.services) job.awaited_services->push_back(use.name);
  run_records::add_packages(state, job, *submit.packages);
  change.add_job(std::move(job));
  ServiceChange(change).submitted(*effect.applied.job);
  for (const command::Placing& placing : submit.placings) {
    const JobRecord& added = *state.jobs.find(*effect.applied.job);
    if (!is_gang(submit.job) && check_placing(state, added, placing, submit.at).ok())
      change.place(added.id, placing);
  }
  change.settle();
  return success();
}

static Status cancel_job(State& state, const command::Cancel& cancel, Effect& effect) {
  Status known = check_known(state, cancel.job);
  if (!known.ok()) return known;
  const JobRecord& job = *state.jobs.find(cancel.job);
  const TaskRange all = tasks_of(job.description->shape);
  const bool is_whole = !cancel.tasks || is_single_gang(*job.description);
  const bool has_nodes = job.gang && job.under_way_count > 0;
  const TaskRange range = is_whole                    ? all
                          : is_gang(*job.description) ? array_tasks_of(*cancel.tasks)
                                                      : *cancel.tasks;
  if (range.first > range.last || !all.contains(range.first) || !all.contains(range.last))
    return Error{Code::not_found, name_of_job(job.id) + " has only tasks " +
                                      std::to_string(all.first.value) + " to " +
                                      std::to_string(all.last.value)};
  effect.changed = false;
  if (job.has_ended()) return success();

  std::vector<AttemptId> placed;
  for_each_of(state.index.by_job, cancel.job, [&](AttemptId id) { placed.push_back(id); });
  if (*cancel.kills)
    for (const AttemptId id : placed)
      for (const TaskRange& tasks : cancelled_tasks(job, *state.placed.find(id), cancel.tasks)) {
        if (common_tasks(*state.placed.find(id)->killed, tasks) == std::vector{tasks}) continue;
        put_tasks(*state.placed.write(id).killed, tasks);
        effect.changed = true;
      }
  StateChange change(state, effect.applied, cancel.at);
  if (is_whole && !job.cancelled) {
    change.write_job(cancel.job).cancelled = true;
    effect.changed = true;
  }
  if (*cancel.prunes && !state.jobs.find(cancel.job)->cancelled &&
      common_tasks(*state.jobs.find(cancel.job)->pruned, range) != std::vector{range}) {
    put_tasks(*change.write_job(cancel.job).pruned, range);
    effect.changed = true;
  }
  if (GangChange(change).cancel_tasks(cancel.job, range)) effect.changed = true;
  for (const AttemptId id : placed) {
    const PlacedTasks& tasks = *state.placed.find(id);
    if (common_tasks(tasks.cancelled, range) != common_tasks(tasks.tasks, range) ||
        !common_tasks(*tasks.requeued, range).empty())
      effect.changed = true;
    change.tell_to_end(PlacedTasks(tasks), range);
  }
  state.index.touch(*state.jobs.find(cancel.job));
  // A cancelled replica is restarted, unless the whole service is cancelled.
  if (has_nodes || is_service(*state.jobs.find(cancel.job)->description)) return success();
  for (const Instant from : waiting_from(state.waiting, cancel.job)) {
    const WaitingTasks* run = run_from(state.waiting, cancel.job, range.first, from);
    if (run != nullptr && run->tasks.first <= range.last) effect.changed = true;
  }
  change.end_waiting(cancel.job, range, Cancelled{});
  change.settle();
  return success();
}

Status apply(State& state, const command::Cancel& cancel, Effect& effect) {
  Status cancelled = cancel_job(state, cancel, effect);
  if (cancelled.ok() && effect.changed)
    record_action(state, cancel.job,
                  {cancel.by->name, "cancel", format_action_tasks(cancel.tasks), cancel.at});
  return cancelled;
}

Status apply(State& state, const command::Hold& hold, Effect& effect) {
  return set_held(state, hold, true, effect);
}

Status apply(State& state, const command::Release& release, Effect& effect) {
  return set_held(state, {release.job, release.at, release.by}, false, effect);
}

static Status change_resources(const JobRecord& record, const JobChange& change,
                               JobDescription& job) {
  const std::string subject = name_of_job(record.id);
  if (const std::optional<std::uint64_t>& limit = *change.task_limit) {
    auto* array = std::get_if<Array>(&job.shape);
    if (array == nullptr) return Error{Code::invalid, subject + " is not an array"};
    if (record.rules->has_fixed_task_limit)
      return Error{
          Code::invalid,
          subject + " was submitted before the cluster was upgraded, so its limit is fixed"};
    array->limit = *limit == 0 ? std::nullopt : limit;
  }
  if (!*change.gpus && !*change.gpu_memory_bytes) return success();
  // A job without GPUs may have variables that hide them. The hold rules out an assignment that the
  // leader has planned for the old requirement.
  if (job.requirement.gpus == 0 || change.gpus->value_or(1) < 1 || is_service(job) ||
      *job.spec.batch || !record.held || record.under_way_count > 0)
    return Error{Code::invalid,
                 "the GPUs of " + subject +
                     " cannot be changed: it must be waiting for GPUs, and be neither a service "
                     "nor a batch script. Cancel it and use 'gpl rerun'"};
  job.requirement.gpus = change.gpus->value_or(job.requirement.gpus);
  if (*change.gpu_memory_bytes) job.requirement.gpu_memory_bytes = *change.gpu_memory_bytes;
  return success();
}

static Status set_awaited(State& state, JobId id, JobChange change, Effect& effect) {
  if (Status live = check_live(state, id); !live.ok()) return live;
  const bool is_awaited = std::exchange(*change.is_awaited, std::nullopt).value_or(false);
  if (change != JobChange{} || !caller_of(*state.jobs.find(id)))
    return Error{Code::invalid,
                 "only a nested call can be marked as awaited, with no other change"};
  effect.changed = *state.jobs.find(id)->is_awaited != is_awaited;
  if (!effect.changed) return success();
  state.jobs.write(id).is_awaited = is_awaited;
  state.index.index_call(*state.jobs.find(id));
  return success();
}

Status apply(State& state, const command::Modify& modify, Effect& effect) {
  const auto& [priority, limit, name, replicas, task_limit, gpus, gpu_memory, awaited] =
      modify.change;
  if (*awaited) return set_awaited(state, modify.job, modify.change, effect);
  const JobRecord* record = state.jobs.find(modify.job);
  const bool renames_ended = record != nullptr && record->has_ended() && name &&
                             modify.change == JobChange{{}, {}, name} &&
                             !state.rules.renames_only_live;
  if (Status live = check_live(state, modify.job); !live.ok() && !renames_ended) return live;
  const JobDescription& before = *state.jobs.find(modify.job)->description;
  if (limit && is_notification(before))
    return Error{Code::invalid, "the time limit of a notification cannot be changed"};
  JobDescription job = before;
  if (priority) job.priority = *priority;
  if (limit) job.spec.time_limit = *limit == Duration{} ? std::nullopt : limit;
  if (name) job.spec.name = *name;
  if (auto* service = std::get_if<Service>(&job.shape)) {
    if (job.spec.name != before.spec.name)
      return Error{Code::invalid, "a service cannot be renamed. Start it under the new name"};
    if (replicas->value_or(service->replicas) < service->replicas)
      service->peak_replicas = std::max(service->replicas, *service->peak_replicas);
    service->replicas = replicas->value_or(service->replicas);
  } else if (*replicas) {
    return Error{Code::invalid,
                 name_of_job(modify.job) + " is not a service, so it has no replicas"};
  }
  if (Status changed = change_resources(*state.jobs.find(modify.job), modify.change, job);
      !changed.ok())
    return changed;
  if (Status valid = validate(job); !valid.ok()) return valid;
  if (Status allowed = check_may_modify(state, modify); !allowed.ok()) return allowed;
  const bool differs = job != before;
  effect.changed = update_ceilings(state, modify) || differs;
  if (effect.changed)
    record_action(state, modify.job,
                  {modify.by->name, "modify", format_change(modify.change), modify.at});
  if (!differs) return success();
  if (renames_ended) {
    state.jobs.write(modify.job).description =
        std::make_shared<const JobDescription>(std::move(job));
    return success();
  }
  StateChange change(state, effect.applied, modify.at);
  change.describe_anew(modify.job, std::move(job));
  if (*replicas) ServiceChange(change).resized(modify.job);
  return success();
}

Status apply(State& state, const command::Withdraw& withdraw, Effect& effect) {
  const auto made = state.index.requests.find(withdraw.request);
  if (made != state.index.requests.end())
    return apply(state, command::Cancel{made->second, std::nullopt, withdraw.at}, effect);
  constexpr std::size_t most_withdrawn = 256;
  std::vector<RequestId>& withdrawn = state.counters.withdrawn;
  effect.changed = std::ranges::count(withdrawn, withdraw.request) == 0;
  if (!effect.changed) return success();
  if (withdrawn.size() >= most_withdrawn) withdrawn.erase(withdrawn.begin());
  withdrawn.push_back(withdraw.request);
  return success();
}

Status apply(State& state, const command::Checkpoint& checkpoint, Effect& effect) {
  const TaskId task = checkpoint.attempt.task;
  const PlacedTasks* placed = find_placing(state, checkpoint.attempt.placing());
  if (placed == nullptr || !has_task(placed->tasks, task))
    return not_under_way(checkpoint.attempt.placing(), {task, task});
  const JobRecord& job = *state.jobs.find(placed->job);
  if (!may_record(job, checkpoint) || checkpoint.tree.size() != 32 || checkpoint.holders.empty())
    return Error{Code::invalid, "invalid checkpoint for " + name_of_job(job.id)};
  const command::Checkpoint* latest = job.latest_save_of(task);
  effect.changed =
      latest == nullptr || latest->tree != checkpoint.tree || latest->holders != checkpoint.holders;
  if (!effect.changed) return success();
  if ((latest != nullptr ? latest->tree : job.description->tree) != checkpoint.was)
    return Error{Code::busy, name_of_job(job.id) + " has a newer checkpoint"};
  using Keeps = command::Checkpoint::Keeps;
  std::optional<command::Checkpoint::Older> older;
  if (latest != nullptr && latest->attempt.task == task) {
    if (*checkpoint.keeps == Keeps::older) older = *latest->older;
    if (*checkpoint.keeps == Keeps::replaced)
      older = {latest->attempt, latest->tree, latest->holders, latest->at};
  }
  std::vector<command::Checkpoint>& all = state.jobs.write(placed->job).checkpoints;
  std::erase_if(all, [&](const command::Checkpoint& each) { return each.attempt.task == task; });
  all.emplace_back(checkpoint).is_deleted = false;
  all.back().is_inherited = false;
  *all.back().older = std::move(older);
  all.back().older_was->clear();
  return success();
}

Status apply(State& state, const command::Prune& prune, Effect& effect) {
  std::set<JobId> jobs;
  for (const JobId id : prune.jobs) {
    const JobRecord* job = state.jobs.find(id);
    if (job != nullptr && job->has_ended() && !state.index.has_dependents(id)) jobs.insert(id);
  }
  effect.changed = !jobs.empty();
  if (jobs.empty()) return success();
  StateChange change(state, effect.applied, prune.at);
  for (const JobId id : jobs) change.forget(id);
  return success();
}

Error no_such_peer(PeerId id) {
  return Error{Code::not_found, "peer " + std::to_string(id.value) +
                                    " not found: it never joined the cluster, or it was removed"};
}

Status apply(State& state, const command::PeerUp& up, Effect&) {
  if (up.peer == PeerId{}) return Error{Code::invalid, "invalid peer ID 0"};
  const PeerRecord* before = state.peers.find(up.peer);
  if (up.was != (before != nullptr ? before->life : ""))
    return Error{Code::invalid,
                 "peer " + std::to_string(up.peer.value) + " has a newer incarnation"};
  if (before == nullptr ? *up.offer.ephemeral && state.roster->is_revoked(up.peer)
                        : is_departing(before->offer) && !is_departing(up.offer))
    return Error{Code::denied, "an ephemeral worker cannot return after it has started to leave"};
  PeerRecord record{up.peer, up.life, up.offer, up.at, up.at, std::nullopt};
  // A pool learns what its workers offer once their cards are known.
  const bool has_started = *up.offer.ephemeral && !*up.offer.awaits_gpus &&
                           (before == nullptr || *before->offer.awaits_gpus);
  if (before == nullptr) {
    state.index.loads.emplace(up.peer, PeerLoad{});
    ++state.index.peer_changes;
    state.peers.insert(std::move(record));
    if (has_started) pool_worker_started(state, up.peer, up.offer);
    return success();
  }
  if (!before->down_at && before->life == up.life) record.up_at = before->up_at;
  record.rules = before->rules;
  ++state.index.peer_changes;
  state.peers.write(up.peer) = std::move(record);
  extend_exclusive_allocation(state, up.peer);
  if (has_started) pool_worker_started(state, up.peer, up.offer);
  return success();
}

Status apply(State& state, const command::PeerDown& down, Effect& effect) {
  const PeerRecord* peer = state.peers.find(down.peer);
  if (peer == nullptr) return no_such_peer(down.peer);
  effect.changed = !peer->down_at;
  if (!effect.changed) return success();

  ++state.index.peer_changes;
  state.peers.write(down.peer).down_at = down.at;
  const std::vector<Part> parts = parts_on(
      state, down.peer, [](const JobDescription& job) { return job.on_loss == OnLoss::fail; });
  StateChange change(state, effect.applied, down.at);
  change.lose(parts,
              outcome_text::peer_unreachable(state.rules, state.peers.find(down.peer)->offer.name));
  change.settle();
  return success();
}

Status apply(State& state, const command::GiveUpPeer& wish, Effect& effect) {
  const PeerRecord* peer = state.peers.find(wish.peer);
  if (peer == nullptr) return no_such_peer(wish.peer);
  if (!peer->down_at)
    return Error{Code::busy,
                 "peer " + peer->offer.name +
                     " is reachable, or was a moment ago. Only an unreachable peer can be "
                     "forgotten. To remove it from the cluster, run 'gpl leave' on that machine"};
  effect.changed = !peer->is_given_up;
  if (effect.changed) state.peers.write(wish.peer).is_given_up = true;
  return success();
}

Status apply(State& state, const command::PeerForgotten& forgotten, Effect& effect) {
  const PeerRecord* peer = state.peers.find(forgotten.peer);
  if (peer == nullptr) return no_such_peer(forgotten.peer);
  if (state.roster->is_in_use() && !state.roster->is_ephemeral(forgotten.peer))
    append_to_audit_trail(
        state, {AuditEvent::Kind::cluster, 0, {}, forgotten.at, "", "remove", peer->offer.name});
  remove_peer(state, forgotten.peer, {outcome_text::peer_removed(state.rules, peer->offer.name)},
              forgotten.at, effect);
  return success();
}

void remove_peer(State& state, PeerId peer, const Lost& lost, Instant at, Effect& effect) {
  StateChange change(state, effect.applied, at);
  change.lose(parts_on(state, peer, [](const JobDescription&) { return true; }), lost.why,
              *lost.is_gone);
  change.settle();
  ++state.index.peer_changes;
  state.peers.erase(peer);
  state.index.loads.erase(peer);
  state.index.peers_with_rules.erase(peer);
  end_ephemeral_membership(state, peer, at);
  remove_peer_from_pools(state, peer);
}

Status apply(State& state, const command::LeasesOver& over, Effect& effect) {
  const auto parts = parts_of_list(state, over.peer, over.placings);
  if (!parts.ok()) return parts.error();
  StateChange change(state, effect.applied, over.at);
  change.lose(parts.value(), outcome_text::lease_expired(state.rules));
  change.settle();
  return success();
}

Status apply(State& state, const command::SetFeatureLevel& set, Effect& effect) {
  const std::uint32_t level = state.counters.feature_level;
  if (set.level > current_level)
    return Error{Code::unsupported, "a newer gpl has converted the cluster's state"};
  if (set.level < level)
    return Error{Code::invalid,
                 "the feature level is " + std::to_string(level) + " and cannot be lowered"};
  effect.changed = set.level != level;
  state.counters.feature_level = set.level;
  state.rules = state.rules_of_level(set.level);
  return success();
}

Status apply(State& state, const command::SetEpoch& set, Effect& effect) {
  const std::uint64_t epoch = state.counters.epoch;
  if (set.epoch < epoch)
    return Error{Code::invalid, "the epoch is " + std::to_string(epoch) + " and cannot be lowered"};
  effect.changed = set.epoch != epoch;
  // Peers that were away may have given these numbers to jobs of their own, and have their files.
  constexpr std::uint64_t jobs_left_out = 1'000'000;
  if (effect.changed) state.counters.next_job.value += jobs_left_out;
  state.counters.epoch = set.epoch;
  advance_roster_epoch(state);
  return success();
}

}  // namespace gpl
