#include "core/state/dependencies.h"
#include "core/state/state.h"

#include <algorithm>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "core/state/account_change.h"
#include "core/state/run_records.h"
#include "core/state/state_change.h"
#include "core/state/stored_tasks.h"
#include "gpl/core/command.h"
#include "gpl/core/session_edits.h"
#include "gpl/core/text.h"

namespace gpl {
namespace {

constexpr std::uint64_t last_id = std::uint64_t{1} << 63;

Error wrong(std::string what) { return Error{Code::invalid, std::move(what)}; }

std::string name_of_placing(AttemptId id) { return "assignment " + std::to_string(id.value); }

bool is_id_of(const JobRecord& job, TaskId id) {
  const JobShape& shape = job.description->shape;
  return is_node_id(id) ? !tasks_among(shape, {id, id}).empty() : tasks_of(shape).contains(id);
}

/// The first error, or success.
template <class Record, class F>
Status for_all(const PartedTable<Record>& table, F&& check) {
  for (const Record* record = table.first(); record != nullptr;
       record = table.after(key_of(*record))) {
    Status status = check(*record);
    if (!status.ok()) return status;
  }
  return success();
}

Status audit_counters(const StateCounters& counters) {
  if (counters.feature_level > current_level)
    return Error{Code::unsupported, "a newer gpl wrote it"};
  if (counters.feature_level == 0) return wrong("its feature level is 0");
  if (!validate(*counters.history).ok()) return wrong("its history limits are out of range");
  if (counters.next_job == JobId{} || counters.next_job.value > last_id ||
      counters.next_attempt == AttemptId{} || counters.next_attempt.value > last_id)
    return wrong("its job and assignment counters are out of range");
  return success();
}

Status audit_counts(const JobRecord& job, std::uint64_t outgoing_replicas) {
  const std::uint64_t all = count_tasks(job.description->shape) + outgoing_replicas;
  const std::uint64_t counts[] = {job.waiting_count, job.under_way_count, job.ended_count};
  std::uint64_t sum = 0;
  for (const std::uint64_t count : counts) {
    if (count > all) return wrong(name_of_job(job.id) + " counts more tasks than it has");
    sum += count;
  }
  if (sum != all || job.failed_count > job.ended_count)
    return wrong("the tasks of " + name_of_job(job.id) + " do not add up");
  if (job.has_ended() != (job.ended_count == all))
    return wrong("the state of " + name_of_job(job.id) + " does not match the state of its tasks");
  if (job.end_number > last_id || (job.is_abridged && !job.has_ended()))
    return wrong(name_of_job(job.id) + " has an invalid completion record");
  return success();
}

Status audit_dependencies(const State& state, const JobRecord& job) {
  if (*job.is_deferred && !job.has_ended() &&
      (job.under_way_count > 0 || !begin_time_of(job.description->spec)))
    return wrong(name_of_job(job.id) + " is deferred, but is active or has no begin time");
  for (const Dependency& dependency : job.description->after) {
    if (dependency.job >= job.id) return wrong(name_of_job(job.id) + " depends on a later job");
    if (job.has_ended()) continue;
    const JobRecord* on = state.jobs.find(dependency.job);
    if (on == nullptr) return wrong(name_of_job(job.id) + " depends on a missing job");
    if (dependency.after == After::each) continue;
    if (on->has_ended() ? !is_satisfied(state, dependency, job)
                        : job.under_way_count > 0 && is_undecided(state, dependency))
      return wrong(name_of_job(job.id) + " is active although a dependency is not satisfied");
  }
  return success();
}

Status audit_service(const JobRecord& job) {
  if (job.service->has_value() != is_service(*job.description))
    return wrong("the service state of " + name_of_job(job.id) + " does not match its description");
  if (!job.service->has_value()) return success();
  const ServiceState& service = job.service_state();
  const auto is_one_replica = [&](const ReplicaReservation& reservation) {
    const TaskRange tasks = reservation.placing.tasks;
    return tasks.first == tasks.last && tasks_of(job.description->shape).contains(tasks.first);
  };
  if (service.replaces >= job.id || job.gang || job.batch != 1 ||
      !validate(service.ending.value_or(Cancelled{})).ok() ||
      !std::ranges::all_of(service.reservations, is_one_replica))
    return wrong(name_of_job(job.id) + " has an invalid service state");
  return success();
}

/// History drops `is_session`, without which an array cannot have a port.
Status validate_recorded(const JobRecord& job) {
  if (!job.is_abridged || !*job.description->spec.port ||
      !std::holds_alternative<Array>(job.description->shape))
    return validate(*job.description);
  JobDescription session = *job.description;
  session.spec.is_session = true;
  return validate(session);
}

Status audit_job(const State& state, const JobRecord& job) {
  if (job.id == JobId{} || job.id >= state.counters.next_job)
    return wrong(name_of_job(job.id) + " has an ID that was never issued");
  if (job.description == nullptr) return wrong(name_of_job(job.id) + " has no description");
  Status valid = validate_recorded(job);
  if (!valid.ok()) return wrong(name_of_job(job.id) + ": " + valid.error().message);
  if (is_gang_array(*job.description)
          ? job.gang || job.batch != 1 || job.task_gangs->size() != job.under_way_count
          : !job.task_gangs->empty())
    return wrong("the gangs of " + name_of_job(job.id) + " do not match its tasks");
  for (std::size_t i = 0; i < job.overlaps.size(); ++i) {
    if (!is_id_of(job, job.overlaps[i]) || (i > 0 && job.overlaps[i - 1] >= job.overlaps[i]))
      return wrong("the overlaps of " + name_of_job(job.id) +
                   " are not valid tasks in ascending order");
  }
  if (job.batch == 0 || job.batch > command::most_tasks_of_placing)
    return wrong(name_of_job(job.id) + " has an invalid batch size");
  const std::vector<JobWorker>& peers = *job.attempt_peers;
  if (std::ranges::adjacent_find(peers, std::greater_equal<>(), &JobWorker::id) != peers.end())
    return wrong("the peers of " + name_of_job(job.id) + " are not in ascending order");
  if (Status service = audit_service(job); !service.ok()) return service;
  std::uint64_t outgoing = 0;
  if (is_service(*job.description) && !job.has_ended())
    for (const PlacedTasks* placed = state.placed.first(); placed != nullptr;
         placed = state.placed.after(placed->name.attempt))
      if (placed->job == job.id && *placed->replica->is_outgoing) ++outgoing;
  return audit_counts(job, outgoing);
}

/// Runs lie in their jobs and are apart from each other; `count` is told of each.
template <class Run, class F>
Status audit_runs(const State& state, const PartedTable<Run>& table, F&& count) {
  const Run* before = nullptr;
  return for_all(table, [&](const Run& run) -> Status {
    const JobRecord* job = state.jobs.find(run.job);
    if (job == nullptr) return wrong(name_of_job(run.job) + " is missing, but has task records");
    if (tasks_among(job->description->shape, run.tasks) != std::vector{run.tasks} ||
        (is_node_id(run.tasks.first) && !std::is_same_v<Run, StoredTasks>))
      return wrong(name_of_job(run.job) + " has no such tasks");
    if (before != nullptr && before->job == run.job && key_of(*before).from == key_of(run).from &&
        (before->tasks.last >= run.tasks.first || are_one(*before, run)))
      return wrong("task ranges of " + name_of_job(run.job) + " overlap or were not merged");
    if constexpr (std::is_same_v<Run, EndedTasks>) {
      if (!validate(run.outcome).ok())
        return wrong("tasks of " + name_of_job(run.job) + " have an invalid outcome");
    }
    before = &run;
    return count(run);
  });
}

struct Counts {
  std::uint64_t waiting = 0;
  std::uint64_t under_way = 0;
  std::uint64_t ended = 0;
  std::uint64_t failed = 0;
};

Status audit_tasks(const State& state, std::map<JobId, Counts>& counts) {
  Status waiting = audit_runs(state, state.waiting, [&](const WaitingTasks& run) -> Status {
    counts[run.job].waiting += run.tasks.count();
    const JobRecord& job = *state.jobs.find(run.job);
    if (run.from == once_unblocked && !has_task_dependencies(job) && !is_service(*job.description))
      return wrong("tasks of " + name_of_job(run.job) + " are blocked without a dependency");
    const EndedTasks* ended = run_from(state.ended, run.job, run.tasks.first);
    if (ended != nullptr && ended->tasks.first <= run.tasks.last)
      return wrong("a task of " + name_of_job(run.job) + " is both queued and ended");
    for (const Instant from : waiting_from(state.waiting, run.job)) {
      const WaitingTasks* other = run_from(state.waiting, run.job, run.tasks.first, from);
      if (from != run.from && other != nullptr && other->tasks.first <= run.tasks.last)
        return wrong("a task of " + name_of_job(run.job) + " is queued twice");
    }
    return success();
  });
  if (!waiting.ok()) return waiting;
  Status ended = audit_runs(state, state.ended, [&](const EndedTasks& run) -> Status {
    counts[run.job].ended += run.tasks.count();
    if (run.outcome != Outcome{Exited{0}}) counts[run.job].failed += run.tasks.count();
    return success();
  });
  if (!ended.ok()) return ended;
  return audit_runs(state, state.retried, [&](const RetriedTasks& run) -> Status {
    if (run.count == 0 && run.lost == 0)
      return wrong("tasks of " + name_of_job(run.job) + " have a retry record with no retries");
    return success();
  });
}

Status audit_stored_row(const State& state, const StoredTasks& row) {
  const JobRecord& job = *state.jobs.find(row.job);
  if (job.rules->has_no_rows) return wrong(name_of_job(job.id) + " must not have stored tasks");
  if (row.placing.attempt == AttemptId{} || row.placing.attempt >= state.counters.next_attempt ||
      row.placing.epoch > state.counters.epoch)
    return wrong("stored tasks of " + name_of_job(job.id) + " name an unknown assignment");
  if (!std::ranges::binary_search(*job.attempt_peers, row.worker, {}, &JobWorker::id) ||
      row.output_copy == row.worker || row.files_copy == row.worker)
    return wrong("stored tasks of " + name_of_job(job.id) + " name an invalid peer");
  return success();
}

Status audit_stored(const State& state) {
  Status last = audit_runs(state, state.stored,
                           [&](const StoredTasks& row) { return audit_stored_row(state, row); });
  if (!last.ok()) return last;
  return for_all(state.jobs, [&](const JobRecord& job) -> Status {
    for (const StoredTasks& row : *job.earlier_attempts) {
      if (row.job != job.id || row.tasks.first != row.tasks.last || !is_id_of(job, row.tasks.first))
        return wrong(name_of_job(job.id) + " has an invalid earlier attempt");
      if (Status valid = audit_stored_row(state, row); !valid.ok()) return valid;
    }
    return success();
  });
}

/// Ranges of a placing ascend, are apart, and in `all`.
bool are_ranges_in(const std::vector<TaskRange>& ranges, TaskRange all) {
  const TaskRange* before = nullptr;
  for (const TaskRange& range : ranges) {
    if (range.first > range.last || !all.contains(range.first) || !all.contains(range.last) ||
        (before != nullptr && before->last.value + 1 >= range.first.value))
      return false;
    before = &range;
  }
  return true;
}

/// The tasks are nowhere else.
bool are_alone(const State& state, const PlacedTasks& placed, std::vector<TaskRange>& of_job) {
  for (const TaskRange& ids : placed.tasks) {
    const TaskRange range = array_tasks_of(ids);
    if (!common_tasks(of_job, range).empty()) return false;
    put_tasks(of_job, range);
    const auto is_in = [&](const auto* run) {
      return run != nullptr && run->tasks.first <= range.last;
    };
    if (is_in(run_from(state.ended, placed.job, range.first))) return false;
    for (const Instant from : waiting_from(state.waiting, placed.job))
      if (is_in(run_from(state.waiting, placed.job, range.first, from))) return false;
  }
  return true;
}

bool is_valid_node(const JobRecord& job, const PlacedTasks& placed) {
  const TaskId id = placed.tasks.front().first;
  const GangTry* gang = job.gang_at(id);
  const std::uint64_t node = job.gang ? id.value : node_number_of(id);
  return gang != nullptr && id == placed.tasks.back().last && is_id_of(job, id) &&
         node < gang->peers.size() && placed.name.attempt.value == gang->name.attempt.value + node;
}

/// What the placings so far hold.
struct Held {
  std::map<JobId, std::uint64_t> counts;
  std::map<JobId, std::vector<TaskRange>> tasks;
  std::map<PeerId, PeerLoad> loads;
};

Status audit_allocation(const PlacedTasks& placed, const JobRecord& job, Held& held) {
  const std::string name = name_of_placing(placed.name.attempt);
  if (placed.allocation.cpus < 0) return wrong(name + " has a negative number of CPUs");
  if (*placed.freed && (placed.allocation != Allocation{} || !placed.slot.is_default()))
    return wrong(name + " still holds the resources that it has freed");
  const auto limit = limit_of(*job.description);
  // A limit that was lowered leaves running tasks alone.
  if (limit && ++held.counts[job.id] > *limit && job.rules->has_fixed_task_limit)
    return wrong(name + " exceeds its array's limit of " + counted(*limit, "concurrent task"));
  PeerLoad& load = held.loads[placed.peer];
  for (const DeviceClaim& claim : placed.allocation.devices) {
    for (const HeldClaim& other : load.claims) {
      if (!can_coexist(other.claim, claim))
        return wrong(name + " holds the same device as " + name_of_placing(other.slot));
    }
    load.claims.push_back({claim, placed.name.attempt, placed.job});
  }
  return success();
}

Status audit_placed(const State& state, std::map<JobId, Counts>& counts) {
  Held held;
  std::set<std::pair<JobId, TaskId>> seen_gangs;
  std::map<PlacingName, const PlacedTasks*> slot_holders;
  return for_all(state.placed, [&](const PlacedTasks& placed) -> Status {
    const std::string name = name_of_placing(placed.name.attempt);
    const JobRecord* job = state.jobs.find(placed.job);
    if (job == nullptr) return wrong(name + " belongs to a missing job");
    const bool is_array_node = is_gang_array(*job->description);
    const TaskRange all = is_array_node ? all_task_ids : tasks_of(job->description->shape);
    if (placed.tasks.empty() || !are_ranges_in(placed.tasks, all) ||
        !are_ranges_in(placed.cancelled, all) || !are_ranges_in(*placed.requeued, all))
      return wrong(name + " has invalid task ranges");
    if (is_gang(*job->description) && !is_valid_node(*job, placed))
      return wrong(name + " is not a node of its gang");
    // The first remaining node stands for its task.
    const bool is_counted =
        !is_array_node ||
        seen_gangs.emplace(job->id, array_task_of(placed.tasks.front().first)).second;
    if (is_service(*job->description) ? placed.tasks.front().first != placed.tasks.back().last
                                      : !placed.replica.is_default())
      return wrong(name + " is not a valid replica");
    for (const TaskRange& range : placed.cancelled)
      if (common_tasks(placed.tasks, range) != std::vector{range})
        return wrong(name + " cancels tasks that it does not contain");
    for (const TaskRange& range : *placed.requeued)
      if (common_tasks(placed.cancelled, range) != std::vector{range})
        return wrong(name + " requeues tasks that it does not stop");
    for (const TaskRange& range : *placed.killed)
      if (common_tasks(placed.tasks, range) != std::vector{range})
        return wrong(name + " kills tasks that it does not contain");
    if (placed.begun && !has_task(placed.tasks, placed.begun->task))
      return wrong(name + " has started a task that it does not contain");
    if (state.peers.find(placed.peer) == nullptr) return wrong(name + " is on a missing peer");
    if (placed.name.attempt == AttemptId{} || placed.name.attempt >= state.counters.next_attempt ||
        placed.name.epoch > state.counters.epoch)
      return wrong(name + " has an ID or epoch that was never issued");
    if (is_counted && !*placed.replica->is_outgoing &&
        !are_alone(state, placed, held.tasks[placed.job]))
      return wrong(name + " contains tasks that are also recorded elsewhere");
    const auto [holder, is_holder] = slot_holders.try_emplace(placed.slot_name(), &placed);
    if (!placed.slot.is_default() &&
        (*placed.slot >= placed.name.attempt || is_spread(*job->description) ||
         (is_holder && find_placing(state, placed.slot_name()) != nullptr) ||
         (!is_holder && (holder->second->peer != placed.peer || !waits_in_slot(placed)))))
      return wrong(name + " does not fit its slot");
    if (is_counted)
      for (const TaskRange& range : placed.tasks) counts[placed.job].under_way += range.count();
    return audit_allocation(placed, *job, held);
  });
}

Status audit_fenced(const State& state) {
  if (state.fenced.size() > most_fenced)
    return wrong("it has more than " + std::to_string(most_fenced) + " fenced attempts");
  return for_all(state.fenced, [&](const FencedAttempt& attempt) -> Status {
    const AttemptId id = attempt.fence.attempt;
    const JobRecord* job = state.jobs.find(attempt.job);
    const PlacedTasks* placed = state.placed.find(id);
    if (job == nullptr || !is_id_of(*job, attempt.fence.task) ||
        id >= state.counters.next_attempt ||
        (placed != nullptr && has_task(placed->tasks, attempt.fence.task)) ||
        attempt.ended_before > state.counters.next_attempt ||
        (attempt.ended_before != AttemptId{} && attempt.ended_before <= id))
      return wrong(name_of_placing(id) + " has an invalid fenced attempt");
    return success();
  });
}

}  // namespace

Status audit(const State& state) {
  for (const JobRecord* job = state.jobs.first(); job != nullptr; job = state.jobs.after(job->id))
    for (const command::Checkpoint& saved : job->checkpoints)
      if (!job->description || !may_record(*job, saved) || saved.holders.empty())
        return wrong(name_of_job(job->id) + " has an invalid checkpoint");
  Status counters = audit_counters(state.counters);
  if (!counters.ok()) return counters;
  std::set<RequestId> requests;
  Status jobs = for_all(state.jobs, [&](const JobRecord& job) -> Status {
    if (!requests.insert(job.request).second)
      return wrong(name_of_job(job.id) + " has the same request ID as another job");
    return audit_job(state, job);
  });
  if (!jobs.ok()) return jobs;
  std::map<JobId, Counts> counts;
  Status tasks = audit_tasks(state, counts);
  if (!tasks.ok()) return tasks;
  Status placed = audit_placed(state, counts);
  if (!placed.ok()) return placed;
  Status sums = for_all(state.jobs, [&](const JobRecord& job) -> Status {
    const Counts& count = counts[job.id];
    if (count.waiting != job.waiting_count || count.under_way != job.under_way_count ||
        count.ended != job.ended_count || count.failed != job.failed_count)
      return wrong("the task counts of " + name_of_job(job.id) + " do not match its task records");
    return audit_dependencies(state, job);
  });
  if (!sums.ok()) return sums;
  if (Status stored = audit_stored(state); !stored.ok()) return stored;
  Status fenced = audit_fenced(state);
  if (!fenced.ok()) return fenced;
  if (state.peers.find(PeerId{}) != nullptr) return wrong("it has a peer with ID 0");
  return for_all(state.peers, [&](const PeerRecord& peer) -> Status {
    for (const AccessRule& rule : *peer.rules)
      if (!validate(rule).ok()) return wrong("a peer has an invalid access rule");
    return success();
  });
}

void build_index(State& state) {
  StateIndex& index = state.index;
  for (const PeerRecord* peer = state.peers.first(); peer; peer = state.peers.after(peer->id)) {
    index.loads.emplace(peer->id, PeerLoad{});
    if (!peer->rules->empty()) index.peers_with_rules.insert(peer->id);
  }
  for (const JobRecord* job = state.jobs.first(); job; job = state.jobs.after(job->id)) {
    index.add_live(*job);
    run_records::index_packages(state, *job);
    job->has_ended() ? index.end(*job) : file_in_queue(state, *job);
  }
  for (const PlacedTasks* placed = state.placed.first(); placed;
       placed = state.placed.after(placed->name.attempt)) {
    index.add(*placed);
    index_use(state, *placed);
  }
  for (const FencedAttempt* attempt = state.fenced.first(); attempt;
       attempt = state.fenced.after(key_of(*attempt)))
    index.add(*attempt);
  for (const StoredTasks* row = state.stored.first(); row; row = state.stored.after(key_of(*row)))
    stored_tasks::index(state, *row);
}

}  // namespace gpl
