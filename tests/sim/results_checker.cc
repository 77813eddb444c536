#include "sim/results_checker.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "gpl/core/prng.h"

namespace gpl::sim {
namespace {

/// Returns what is wrong with the task's rows, or "". `last` is its last attempt that really ran.
std::string find_fault(const ClusterState& state, const JobRecord& job, TaskId task,
                       const ProcessKey* last) {
  const std::vector<StoredTasks> rows = state.stored(job.id, TaskRange{task, task});
  if (rows.size() > 1) return "has several rows";
  // All replicas of a service end with the same outcome, including those that were lost.
  const bool has_exited = !is_service(*job.description) &&
                          std::holds_alternative<Exited>(*state.outcome_of(job.id, task));
  if (rows.empty()) {
    // A gang keeps only its last attempt, in which a cancelled node may not be known to have run.
    const bool may_lack_row =
        last == nullptr ||
        (job.gang && (last->fence.placing() < job.gang->name || job.failed_count > 0));
    return may_lack_row ? "" : "ran, but has no row";
  }
  const StoredTasks& row = rows.front();
  if (std::ranges::count(*job.attempt_peers, row.worker, &JobWorker::id) != 1)
    return "has a worker that the job does not list";
  if (last == nullptr || row.placing > last->fence.placing()) {
    const bool may_be_lost = row.results == TaskResults{} && (!has_exited || job.gang);
    return may_be_lost ? "" : "has a row for an attempt that never ran";
  }
  if (row.placing < last->fence.placing())
    return job.gang && job.failed_count > 0 ? "" : "has a row for an earlier attempt";
  if (row.worker != last->peer) return "has a row that names another peer";
  if (row.results != results_of(last->fence) &&
      (row.results != TaskResults{} || (has_exited && !job.gang)))
    return "has a row with other results than it left";
  return "";
}

}  // namespace

TaskResults results_of(const Fence& attempt) {
  // Neighbours are often alike, so that rows merge.
  const std::uint64_t bits = Prng(attempt.attempt.value * 1024 + attempt.task.value / 2).next();
  return {(bits & 1U) != 0, (bits & 2U) != 0, (bits & 6U) == 6U};
}

void check_stored_tasks(World& world, const ProcessChecker& processes, const ClusterState& state,
                        const JobRecord& job) {
  if (job.feature_level() < StoredPart::added_in) {
    if (!state.stored(job.id).empty())
      world.violate("job " + std::to_string(job.id.value) + " has rows above its feature level");
    return;
  }
  for (const EndedTasks& ended : state.ended(job.id)) {
    for (TaskId task = ended.tasks.first; task <= ended.tasks.last; ++task.value) {
      const std::string fault = find_fault(state, job, task, processes.last_run(job.id, task));
      if (!fault.empty())
        return world.violate("task " + std::to_string(task.value) + " of job " +
                             std::to_string(job.id.value) + " " + fault);
    }
  }
}

}  // namespace gpl::sim
