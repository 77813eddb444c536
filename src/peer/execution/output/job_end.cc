#include "peer/execution/output/job_end.h"

#include <algorithm>
#include <variant>

#include "gpl/core/job.h"

namespace gpl::peer {

bool are_files_settled(const LocalAttempt& attempt, const JobRecord* job) {
  return attempt.collected || attempt.not_collected.has_value() ||
         (job != nullptr && job->description->spec.staging == StagingMode::none);
}

wire::JobEnded end_of(const ClusterState& state, JobId job, std::optional<TaskRange> tasks) {
  wire::JobEnded end{job, std::nullopt, Cancelled{}};
  const JobRecord* record = state.find_job(job);
  if (record != nullptr && record->program_builds->size() > 1)
    end.warning =
        "the tasks of " + name_of_job(job) + " ran different builds of " +
        (record->description->spec.needs->empty() ? record->description->spec.command.front()
                                                  : "their programs") +
        " on " + record->program_builds->begin()->second + " and " +
        record->program_builds->rbegin()->second +
        ", so their results may differ. Send the program in a conda environment, or "
        "choose machines with --on or --label";
  const bool has_a_cause = record != nullptr && record->failed_too_often &&
                           (!tasks || tasks == tasks_of(record->description->shape));
  const std::vector<EndedTasks> all = state.ended(job, tasks);
  const bool are_all_pruned = std::ranges::all_of(all, is_pruned, &EndedTasks::outcome);
  for (const EndedTasks& ended : all) {
    if (is_pruned(ended.outcome) ? !are_all_pruned
                                 : has_a_cause && std::holds_alternative<Cancelled>(ended.outcome))
      continue;
    end.outcome = ended.outcome;
    if (ended.outcome == Outcome{Exited{0}}) continue;
    end.failed_task = ended.tasks.first;
    break;
  }
  return end;
}

}  // namespace gpl::peer
