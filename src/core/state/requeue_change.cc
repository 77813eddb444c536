// The state machine's rule for command::Requeue.
#include <vector>

#include "core/state/gang_change.h"
#include "core/state/oversight_change.h"
#include "gpl/core/text.h"

namespace gpl {

static bool has_lost_node(const GangTry& gang) {
  return gang.failure && std::holds_alternative<Lost>(*gang.failure);
}

static Status check_requeue(const JobRecord& job) {
  const auto refusal = [&](const std::string& reason) {
    return Error{Code::invalid, name_of_job(job.id) + " cannot be requeued: " + reason};
  };
  const BatchScript* batch = job.description->spec.batch->get();
  if (job.has_ended()) return refusal("it has ended. Submit it again");
  if (job.cancelled || job.failed_too_often) return refusal("it is being cancelled");
  if (batch == nullptr || is_service(*job.description)) return refusal("it is not a batch script");
  if (job.description->spec.pass_stdin) return refusal("its input cannot be repeated");
  if (*batch->requeue == RequeuePolicy::refused) return refusal("it has --no-requeue");
  if (*batch->requeue == RequeuePolicy::unsupported)
    return refusal("it was submitted by or to a gpl older than 0.3.0");
  if (job.gang && job.under_way_count > 0 && has_lost_node(*job.gang))
    return refusal("one of its nodes was lost, and may still be running");
  return success();
}

/// Leaves out tasks that a user has cancelled. The nodes of a gang also cancel each other.
static std::vector<StateChange::Part> parts_to_requeue(const State& state, const JobRecord& job,
                                                       TaskRange among) {
  std::vector<StateChange::Part> parts;
  for_each_of(state.index.by_job, job.id, [&](AttemptId id) {
    const PlacedTasks& placed = *state.placed.find(id);
    std::vector<TaskRange> tasks = placed.tasks;
    if (is_gang_array(*job.description)) {
      const GangTry& gang = *job.gang_at(tasks.front().first);
      if (!among.contains(array_task_of(tasks.front().first)) || *gang.is_cancelled ||
          has_lost_node(gang))
        return;
    } else if (!job.gang) {
      for (const TaskRange& range : placed.cancelled) take_tasks(tasks, range);
      for (const TaskRange& range : *placed.requeued) put_tasks(tasks, range);
      tasks = common_tasks(tasks, among);
    }
    for (const TaskRange& range : tasks) parts.push_back({id, range});
  });
  return parts;
}

Status apply(State& state, const command::Requeue& requeue, Effect& effect) {
  const JobRecord* job = state.jobs.find(requeue.job);
  if (job == nullptr) return no_such_job(requeue.job);
  if (Status allowed = check_requeue(*job); !allowed.ok()) return allowed;
  const TaskRange among = requeue.tasks.value_or(tasks_of(job->description->shape));
  if (among.first > among.last)
    return Error{Code::invalid, "invalid task range: the last task is lower than the first"};
  const std::vector<StateChange::Part> parts = parts_to_requeue(state, *job, among);
  if (parts.empty())
    return Error{Code::invalid,
                 name_of_job(job->id) + " cannot be requeued: " +
                     (requeue.tasks ? "none of these tasks is running" : "it is not running")};
  StateChange change(state, effect.applied, requeue.at);
  const bool has_nodes = is_gang(*job->description);
  for (const auto& [id, tasks] : parts) {
    PlacedTasks& placed = state.placed.write(id);
    put_tasks(placed.cancelled, tasks);
    put_tasks(*placed.requeued, tasks);
    if (!has_nodes) continue;
    GangTry& gang = write_gang(state, placed);
    gang.failure = Cancelled{0, RequeueRequest::requeue};
    gang.was_refused = true;
  }
  if (requeue.holds) change.hold(requeue.job, true);
  record_action(state, requeue.job,
                {requeue.by->name, "requeue", format_action_tasks(requeue.tasks), requeue.at});
  return success();
}

}  // namespace gpl
