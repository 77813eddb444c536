#include "sim/results_checker.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "gpl/core/prng.h"

namespace gpl::sim {
namespace {

bool is_of_earlier_gang(const ClusterState& state, const JobRecord& job, const Fence& attempt) {
  const TaskId first = first_node_of(*job.description, attempt.task);
  const std::vector<StoredTasks> rows = state.stored(job.id, TaskRange{first, first});
  return !rows.empty() && attempt.placing() < rows.front().placing;
}

/// Returns what is wrong with the task's rows, or "".
std::string find_fault(const ClusterState& state, const JobRecord& job, TaskId task,
                       const ProcessChecker& processes) {
  const ProcessKey* last = processes.last_run(job.id, task);
  const std::vector<StoredTasks> rows = state.stored(job.id, TaskRange{task, task});
  if (rows.size() > 1) return "has several rows";
  // All replicas of a service end with the same outcome, including those that were lost.
  const bool has_exited = !is_service(*job.description) &&
                          std::holds_alternative<Exited>(*state.outcome_of(job.id, task));
  const bool is_node = is_gang(*job.description);
  const bool has_failed = state.outcome_of(job.id, task) != Outcome{Exited{0}};
  if (rows.empty()) {
    // A gang keeps only its last attempt, in which a cancelled node may not be known to have run.
    const bool may_lack_row =
        last == nullptr || (is_node && (has_failed || is_of_earlier_gang(state, job, last->fence)));
    return may_lack_row ? "" : "ran, but has no row";
  }
  const StoredTasks& row = rows.front();
  if (std::ranges::count(*job.attempt_peers, row.worker, &JobWorker::id) != 1)
    return "has a worker that the job does not list";
  if (last == nullptr || row.placing > last->fence.placing()) {
    const bool may_be_lost = row.results == TaskResults{} && (!has_exited || is_node);
    return may_be_lost ? "" : "has a row for an attempt that never ran";
  }
  if (row.placing < last->fence.placing())
    return is_node && has_failed ? "" : "has a row for an earlier attempt";
  if (row.worker != last->peer) return "has a row that names another peer";
  if (row.results != results_of(last->fence, processes.is_call(last->fence)) &&
      (row.results != TaskResults{} || (has_exited && !is_node)))
    return "has a row with other results than it left";
  return "";
}

}  // namespace

TaskResults results_of(const Fence& attempt, bool is_call) {
  // Neighbours are often alike, so that rows merge.
  const std::uint64_t bits = Prng(attempt.attempt.value * 1024 + attempt.task.value / 2).next();
  if (is_call) return {true, bits % 32 == 0};
  return {(bits & 1U) != 0, (bits & 2U) != 0, (bits & 6U) == 6U};
}

void check_stored_tasks(World& world, const ProcessChecker& processes, const ClusterState& state,
                        const JobRecord& job) {
  const std::uint64_t nodes =
      is_gang_array(*job.description) ? count_tasks(*gang_of(job.description->shape)) : 1;
  for (const EndedTasks& ended : state.ended(job.id)) {
    for (TaskId task = ended.tasks.first; task <= ended.tasks.last; ++task.value)
      for (std::uint64_t node = 0; node < nodes; ++node) {
        const TaskId id = id_of_node(task, node);
        const std::string fault = find_fault(state, job, id, processes);
        if (!fault.empty())
          return world.violate("task " + format_task_id(id) + " of job " +
                               std::to_string(job.id.value) + " " + fault);
      }
  }
}

}  // namespace gpl::sim
