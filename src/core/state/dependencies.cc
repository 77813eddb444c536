#include "core/state/dependencies.h"

#include <algorithm>
#include <cassert>
#include <optional>
#include <set>

#include "gpl/core/command_line.h"
#include "gpl/core/owner.h"
#include "gpl/core/service.h"

namespace gpl {
namespace {

/// How a dependency stands for consecutive tasks.
struct Counterparts {
  TaskId last;
  std::optional<bool> succeeded;  ///< nothing: undecided
  bool are_pruned = false;
};

/// Covers the tasks from `first` to at most `last`.
Counterparts counterparts_from(const State& state, const JobRecord& other, TaskId first,
                               TaskId last) {
  const JobShape& shape = other.description->shape;
  const std::vector<TaskRange> own = std::holds_alternative<Array>(shape)
                                         ? tasks_among(shape, {first, last})
                                         : std::vector<TaskRange>();
  if (own.empty() || own.front().first > first)
    return {own.empty() ? last : TaskId{own.front().first.value - 1},
            other.has_ended() ? std::optional(!other.has_failed()) : std::nullopt};
  last = own.front().last;
  const EndedTasks* ended = run_from(state.ended, other.id, first);
  if (ended == nullptr) return {last, std::nullopt};
  if (ended->tasks.first > first)
    return {std::min(last, TaskId{ended->tasks.first.value - 1}), std::nullopt};
  return {std::min(last, ended->tasks.last), ended->outcome == Outcome{Exited{0}},
          is_pruned(ended->outcome)};
}

}  // namespace

bool was_attempted(const State& state, const JobRecord& job) {
  // An array has a start time even if it was cancelled before any assigned task started.
  if ((job.started_at && job.rules->has_no_rows) || !job.attempt_peers->empty() ||
      run_from(state.retried, job.id, TaskId{}) != nullptr)
    return true;
  if (job.ran_on.empty() && !job.gang) return false;
  for (const EndedTasks* run = run_from(state.ended, job.id, TaskId{});
       run != nullptr && run->job == job.id; run = state.ended.after(key_of(*run)))
    if (!std::holds_alternative<Cancelled>(run->outcome)) return true;
  return false;
}

bool is_satisfied(const State& state, const Dependency& dependency, const JobRecord& dependent) {
  const JobRecord& job = *state.jobs.find(dependency.job);
  assert(job.has_ended());
  switch (dependency.after) {
    case After::ok:
    case After::each:
      return !job.has_failed();
    case After::start:
    case After::any:
      return true;
    case After::fail:
      return job.has_failed() && (dependent.rules->follows_unstarted || was_attempted(state, job));
  }
  return false;
}

bool is_undecided(const State& state, const Dependency& dependency) {
  const JobRecord& job = *state.jobs.find(dependency.job);
  return !job.has_ended() && (dependency.after != After::start || job.attempt_peers->empty());
}

Status add_singleton_dependencies(const State& state, JobRecord& job) {
  const BatchScript* batch = job.description->spec.batch->get();
  if (batch == nullptr || !*batch->is_singleton) return success();
  const auto slurm_name = [](const JobRecord& each) {
    const JobSpec& spec = each.description->spec;
    return spec.name.empty() ? base_name(spec.command.front()) : std::string_view(spec.name);
  };
  std::set<JobId> namesakes;
  const auto consider = [&](JobId id) {
    const JobRecord& other = *state.jobs.find(id);
    if (slurm_name(other) == slurm_name(job) && is_same_owner(other.submitter, job.submitter))
      namesakes.insert(id);
  };
  for (const auto* queue : {&state.index.placeable, &state.index.off_the_queue})
    for (const QueuePlace& place : *queue) consider(place.job);
  for (const auto& [id, assignment] : state.index.by_job) consider(id);
  JobDescription description = *job.description;
  for (const JobId id : namesakes) description.after.push_back({id, After::any});
  if (description.after.size() > most_dependencies)
    return Error{Code::invalid, "--dependency=singleton: a job can wait for at most " +
                                    std::to_string(most_dependencies) + " others"};
  if (Status valid = validate(description); !valid.ok()) return valid;
  job.description = std::make_shared<const JobDescription>(std::move(description));
  return success();
}

bool has_task_dependencies(const JobRecord& job) {
  return std::ranges::count(job.description->after, After::each, &Dependency::after) > 0;
}

bool is_blocked(const State& state, const JobRecord& job) {
  for (const Dependency& dependency : job.description->after)
    if (dependency.after != After::each && is_undecided(state, dependency)) return true;
  if (!job.awaited_services->empty() || *job.is_deferred) return true;
  return (has_task_dependencies(job) || is_service(*job.description)) &&
         waiting_from(state.waiting, job.id) == std::vector{once_unblocked};
}

std::vector<UnblockedTasks> find_unblocked(const State& state, const JobRecord& job,
                                           TaskRange among) {
  std::vector<UnblockedTasks> found;
  for (TaskId next = among.first; next <= among.last;) {
    const WaitingTasks* run = run_from(state.waiting, job.id, next, once_unblocked);
    if (run == nullptr || run->tasks.first > among.last) break;
    UnblockedTasks alike{{std::max(next, run->tasks.first), std::min(among.last, run->tasks.last)}};
    bool is_decided = true;
    for (const Dependency& dependency : job.description->after) {
      if (dependency.after != After::each || alike.unmet != nullptr) continue;
      const Counterparts counterparts = counterparts_from(state, *state.jobs.find(dependency.job),
                                                          alike.tasks.first, alike.tasks.last);
      alike.tasks.last = counterparts.last;
      is_decided = is_decided && counterparts.succeeded.has_value();
      if (counterparts.succeeded == false && !counterparts.are_pruned) alike.unmet = &dependency;
      alike.is_pruned = (alike.is_pruned || counterparts.are_pruned) && alike.unmet == nullptr;
    }
    if (is_decided || alike.unmet != nullptr) found.push_back(alike);
    next = TaskId{alike.tasks.last.value + 1};
  }
  return found;
}

}  // namespace gpl
