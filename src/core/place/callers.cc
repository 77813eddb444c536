#include "core/place/callers.h"

#include <limits>

namespace gpl {
namespace {

RunningCaller make_running_caller(const ClusterState& state, const PlacedTasks& placed, TaskId task,
                                  const NestedCalls& calls) {
  RunningCaller caller{&placed, &calls};
  // An earlier attempt that was killed may have left calls behind.
  for (const JobId id : calls.awaited)
    if (const JobRecord* call = state.find_job(id);
        state.try_of(placed.job, task) == 1 || placed.placed_at <= call->submitted_at)
      caller.awaited.push_back(call);
  return caller;
}

std::vector<const PlacedTasks*> assigned_calls(const ClusterState& state,
                                               const RunningCaller& caller,
                                               bool (*matches)(const JobRecord&)) {
  constexpr std::size_t max_examined_calls = 1024;
  std::vector<const PlacedTasks*> found;
  std::size_t examined = 0;
  for (const JobId id : caller.calls->all) {
    if (++examined > max_examined_calls) break;
    if (const JobRecord& job = *state.find_job(id); matches(job) && !job.cancelled)
      for (const AttemptId placed : state.placed_of(id)) found.push_back(state.find_placed(placed));
  }
  return found;
}

bool is_generator_job(const JobRecord& job) {
  const JobSpec& spec = job.description->spec;
  return *spec.call_format == CallFormat::streamed && *spec.is_generator;
}

}  // namespace

RunningCallers running_callers(const ClusterState& state) {
  constexpr TaskId beyond_all{std::numeric_limits<std::uint64_t>::max()};
  RunningCallers callers;
  const auto& all = state.nested_calls();
  for (auto job = all.begin(); job != all.end();
       job = all.upper_bound({job->first.job, beyond_all}))
    for (const AttemptId id : state.placed_of(job->first.job)) {
      const PlacedTasks& placed = *state.find_placed(id);
      const auto end = all.upper_bound({placed.job, placed.tasks.back().last});
      for (auto at = all.lower_bound({placed.job, placed.tasks.front().first}); at != end; ++at)
        if (const TaskId task = at->first.task; has_task(placed.tasks, task) &&
                                                !has_task(placed.cancelled, task) &&
                                                !*placed.is_preempted)
          callers[id] = make_running_caller(state, placed, task, at->second);
    }
  return callers;
}

std::vector<const PlacedTasks*> lasting_calls_of(const ClusterState& state,
                                                 const RunningCaller& caller) {
  return assigned_calls(state, caller, [](const JobRecord& job) {
    return is_actor(job.description->spec) || (is_generator_job(job) && !*job.is_awaited);
  });
}

std::vector<const PlacedTasks*> lending_calls_of(const ClusterState& state,
                                                 const RunningCaller& caller) {
  if (caller.awaited.size() == 1) return lasting_calls_of(state, caller);
  return assigned_calls(state, caller, [](const JobRecord& job) {
    return is_actor(job.description->spec) || is_generator_job(job);
  });
}

}  // namespace gpl
