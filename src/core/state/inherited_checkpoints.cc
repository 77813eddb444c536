#include "core/state/inherited_checkpoints.h"

#include <algorithm>
#include <map>

#include "gpl/core/session_edits.h"
#include "gpl/core/text.h"

namespace gpl {

Status inherit_checkpoints(const State& state, JobRecord& job) {
  const CheckpointWish* wish = job.description->checkpoint.get();
  if (wish == nullptr || !*wish->resumes) return success();
  const auto is_member = [&](PeerId peer) { return state.peers.find(peer) != nullptr; };
  // The nodes of a gang must all resume from the same run.
  std::map<TaskId, JobId> found;
  for (JobId later = job.id, id = *wish->rerun_of; id < later;) {
    const JobRecord* earlier = state.jobs.find(id);
    if (earlier == nullptr && id != JobId{} && found.empty())
      return Error{Code::not_found,
                   name_of_job(later) + " saved no checkpoint, and " + name_of_job(id) +
                       " is no longer in the cluster's history. To start over, omit --resume"};
    const CheckpointWish* its =
        earlier != nullptr ? earlier->description->checkpoint.get() : nullptr;
    if (its == nullptr || its->folder != wish->folder || its->is_pattern != wish->is_pattern) break;
    for (command::Checkpoint saved : earlier->checkpoints) {
      if (has_only_edits(*earlier, saved)) continue;
      const TaskId task = saved.attempt.task;
      if (tasks_among(job.description->shape, {task, task}).empty() ||
          found.try_emplace(array_task_of(task), id).first->second != id)
        continue;
      if (*wish->generation == Generation::previous && !*saved.has_only_outputs) {
        if (!*saved.older)
          return Error{
              Code::not_found,
              name_of_job(id) + " has no previous checkpoint" +
                  (is_spread(*earlier->description) ? " for task " + format_task_id(task) : "") +
                  ". Omit --generation"};
        const command::Checkpoint::Older older = *std::exchange(*saved.older, std::nullopt);
        std::tie(saved.attempt, saved.tree, saved.holders, saved.at) =
            std::tie(older.attempt, older.tree, older.holders, older.at);
      }
      if (*saved.is_deleted || std::ranges::none_of(saved.holders, is_member))
        return Error{Code::not_found, "the checkpoint of " + name_of_job(id) +
                                          " was deleted or lost. To start over, omit --resume"};
      job.checkpoints.emplace_back(saved).is_inherited = true;
    }
    if (is_single_gang(*job.description) && !found.empty()) break;
    later = id;
    id = *its->rerun_of;
  }
  return success();
}

}  // namespace gpl
