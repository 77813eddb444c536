#include "core/state/state.h"

#include <cassert>
#include <cstdint>
#include <limits>
#include <variant>

#include "gpl/core/fair_share.h"

namespace gpl {

std::vector<Instant> waiting_from(const PartedTable<WaitingTasks>& table, JobId job) {
  // Not `last_task`: the audit calls this on a damaged snapshot, whose runs may lie beyond it.
  constexpr TaskId beyond_all{std::numeric_limits<std::uint64_t>::max()};
  std::vector<Instant> moments;
  const WaitingTasks* run = run_from(table, job, TaskId{});
  if (run == nullptr) run = table.after({job, {}, beyond_all});
  while (run != nullptr && run->job == job) {
    moments.push_back(run->from);
    run = table.after({job, run->from, beyond_all});
  }
  return moments;
}

std::vector<TaskRange> common_tasks(const std::vector<TaskRange>& ranges, TaskRange range) {
  std::vector<TaskRange> common;
  for (const TaskRange& each : ranges) {
    const TaskRange both{std::max(each.first, range.first), std::min(each.last, range.last)};
    if (both.first <= both.last) common.push_back(both);
  }
  return common;
}

void take_tasks(std::vector<TaskRange>& ranges, TaskRange range) {
  std::vector<TaskRange> left;
  for (const TaskRange& each : ranges) {
    if (each.first < range.first)
      left.push_back({each.first, std::min(each.last, TaskId{range.first.value - 1})});
    if (each.last > range.last)
      left.push_back({std::max(each.first, TaskId{range.last.value + 1}), each.last});
  }
  ranges = std::move(left);
}

void put_tasks(std::vector<TaskRange>& ranges, TaskRange range) {
  std::vector<TaskRange> all;
  for (const TaskRange& each : ranges) {
    const bool touches =
        each.first.value <= range.last.value + 1 && range.first.value <= each.last.value + 1;
    if (!touches) {
      all.push_back(each);
    } else {
      range = {std::min(each.first, range.first), std::max(each.last, range.last)};
    }
  }
  all.insert(std::upper_bound(all.begin(), all.end(), range), range);
  ranges = std::move(all);
}

bool has_task(const std::vector<TaskRange>& ranges, TaskId task) {
  return std::any_of(ranges.begin(), ranges.end(),
                     [&](const TaskRange& range) { return range.contains(task); });
}

std::vector<TaskRange> cancelled_tasks(const JobRecord& job, const PlacedTasks& placed,
                                       std::optional<TaskRange> among) {
  const TaskId first = placed.tasks.front().first;
  const GangTry* gang = job.gang_at(first);
  if (!job.cancelled && (gang != nullptr ? !*gang->is_cancelled : is_service(*job.description)))
    return {};
  std::vector<TaskRange> tasks = placed.cancelled;
  for (const TaskRange& range : *placed.requeued) take_tasks(tasks, range);
  if (!among || job.gang) return tasks;
  if (gang == nullptr) return common_tasks(tasks, *among);
  return array_tasks_of(*among).contains(array_task_of(first)) ? tasks : std::vector<TaskRange>();
}

void StateIndex::add_live(const JobRecord& job) {
  requests.emplace(job.request, job.id);
  recent_requests.add(job.description->requirement);
  if (const auto begin = begin_time_of(job.description->spec); begin && *job.is_deferred)
    deferred.emplace(*begin, job.id);
  if (is_service(*job.description)) services.emplace(job.description->spec.name, job.id);
  for (const std::string& name : *job.awaited_services) service_waiters.emplace(name, job.id);
  for (const Dependency& dependency : job.description->after) {
    dependents.emplace(dependency.job, job.id);
    if (dependency.after == After::each) task_dependents.emplace(dependency.job, job.id);
  }
  // The number may come from another cluster, and name a job that does not exist yet.
  if (const JobId parent = *job.description->parent; parent != JobId{} && parent < job.id)
    children.emplace(parent, job.id);
  index_call(job);
}

std::optional<CallingTask> caller_of(const JobRecord& job) {
  const JobDescription& call = *job.description;
  if (!call.spec.calls || call.parent.is_default() || *call.parent >= job.id || is_gang(call) ||
      is_service(call))
    return std::nullopt;
  return CallingTask{*call.parent, *call.parent_task};
}

void StateIndex::index_call(const JobRecord& job) {
  const std::optional<CallingTask> caller = caller_of(job);
  if (!caller) return;
  NestedCalls& calls = nested_calls[*caller];
  calls.all.insert(job.id);
  if (*job.is_awaited)
    calls.awaited.insert(job.id);
  else
    calls.awaited.erase(job.id);
}

void StateIndex::end(const JobRecord& job) {
  if (const auto begin = begin_time_of(job.description->spec)) deferred.erase({*begin, job.id});
  if (is_service(*job.description)) services.erase({job.description->spec.name, job.id});
  for (const std::string& name : *job.awaited_services) service_waiters.erase({name, job.id});
  for (const Dependency& dependency : job.description->after) {
    dependents.erase({dependency.job, job.id});
    task_dependents.erase({dependency.job, job.id});
  }
  children.erase({*job.description->parent, job.id});
  if (const std::optional<CallingTask> caller = caller_of(job)) {
    NestedCalls& calls = nested_calls[*caller];
    calls.all.erase(job.id);
    calls.awaited.erase(job.id);
    if (calls.all.empty()) nested_calls.erase(*caller);
  }
  take_from_queue(job);
  ends.emplace(job.end_number, job.id);
}

void StateIndex::add_to_queue(const JobRecord& job) {
  constexpr std::size_t max_remembered = 4096;
  placeable.insert(place_of(job));
  queues[queue_of(job)].insert(place_of(job));
  ++queue_entries;
  if (latest_entries.size() == max_remembered) latest_entries.pop_front();
  latest_entries.push_back(place_of(job));
}

void StateIndex::take_from_queue(const JobRecord& job) {
  if (placeable.erase(place_of(job)) > 0) {
    const auto queue = queues.find(queue_of(job));
    queue->second.erase(place_of(job));
    if (queue->second.empty()) queues.erase(queue);
  }
  off_the_queue.erase(place_of(job));
  notifications.erase(job.id);
}

void StateIndex::touch(const JobRecord& job) {
  if (is_service(*job.description)) changed_services.insert(job.description->spec.name);
}

void StateIndex::add(const PlacedTasks& placed) {
  by_job.emplace(placed.job, placed.name.attempt);
  by_peer.emplace(placed.peer, placed.name.attempt);
  if (!placed.slot.is_default()) by_slot.emplace(placed.slot_name(), placed.name.attempt);
  loads[placed.peer].add(placed.name.attempt, placed.job, placed.placed_at, placed.allocation);
}

void StateIndex::remove(const PlacedTasks& placed) {
  by_job.erase({placed.job, placed.name.attempt});
  by_peer.erase({placed.peer, placed.name.attempt});
  by_slot.erase({placed.slot_name(), placed.name.attempt});
  loads[placed.peer].remove(placed.name.attempt, placed.allocation);
}

void StateIndex::add(const FencedAttempt& attempt) {
  fenced.emplace(attempt.job, attempt.fence.task, attempt.fence.attempt);
}

void StateIndex::remove(const FencedAttempt& attempt) {
  fenced.erase({attempt.job, attempt.fence.task, attempt.fence.attempt});
}

bool StateIndex::has_dependents(JobId job) const {
  const auto dependent = dependents.lower_bound({job, JobId{}});
  return dependent != dependents.end() && dependent->first == job;
}

const PeerLoad& StateIndex::load_of(PeerId peer) const {
  const auto found = loads.find(peer);
  assert(found != loads.end());
  return found->second;
}

QueuePlace place_of(const JobRecord& job) { return {job.description->priority, job.id}; }

std::uint64_t count_placings(const State& state, JobId job) {
  if (const std::size_t gangs = state.jobs.find(job)->task_gangs->size(); gangs > 0) return gangs;
  std::uint64_t count = 0;
  for_each_of(state.index.by_job, job, [&](AttemptId) { ++count; });
  return count;
}

std::optional<std::uint64_t> limit_of(const JobDescription& description) {
  const auto* array = std::get_if<Array>(&description.shape);
  return array != nullptr ? array->limit : std::nullopt;
}

const PlacedTasks* find_placing(const State& state, const PlacingName& name) {
  const PlacedTasks* placed = state.placed.find(name.attempt);
  return placed != nullptr && placed->name == name ? placed : nullptr;
}

const PlacedTasks* find_slot_holder(const State& state, const PlacingName& slot) {
  if (const PlacedTasks* opener = find_placing(state, slot))
    return opener->slot.is_default() ? opener : nullptr;
  const auto first = state.index.by_slot.lower_bound({slot, AttemptId{}});
  return first != state.index.by_slot.end() && first->first == slot
             ? state.placed.find(first->second)
             : nullptr;
}

std::size_t count_in_slot_after(const State& state, const PlacedTasks& placed,
                                std::size_t at_most) {
  const PlacingName slot = placed.slot_name();
  std::size_t count = 0;
  for (auto next = state.index.by_slot.upper_bound({slot, placed.name.attempt});
       count < at_most && next != state.index.by_slot.end() && next->first == slot; ++next)
    ++count;
  return count;
}

}  // namespace gpl
