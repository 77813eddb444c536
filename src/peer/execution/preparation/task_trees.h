#pragma once

#include <algorithm>

#include "gpl/core/cluster_state.h"
#include "gpl/core/job.h"
#include "peer/execution/job_inputs.h"

namespace gpl::peer {

inline bool has_inputs_for(const JobSpec& spec, InputTarget target) {
  return std::ranges::any_of(*spec.inputs, [&](const JobInput& input) {
    return !*input.is_by_task && is_value_input(spec, input) == (target == InputTarget::arguments);
  });
}

/// Whether the task's next attempt starts from saved files.
inline bool resumes(const JobRecord& job, TaskId task) {
  const auto& checkpoint = job.description->checkpoint;
  return checkpoint &&
         (job.checkpoint_of(task) != nullptr || *checkpoint->generation == Generation::unsaved);
}

/// Whether that attempt has a tree of its own, which is composed only when its turn comes.
inline bool has_attempt_tree(const JobRecord& record, TaskId task) {
  const JobDescription& job = *record.description;
  return !tree_of(job, DataSet::Kind::task_files).empty() || resumes(record, task) ||
         (job.checkpoint && *job.checkpoint->is_pattern) ||
         std::ranges::any_of(*job.spec.inputs,
                             [](const JobInput& input) { return *input.is_by_task; });
}

/// The inputs of the task's directory. A checkpoint replaces those in its own directory.
inline InputTarget directory_target(const JobRecord& job, TaskId task) {
  const auto& checkpoint = job.description->checkpoint;
  return checkpoint && !*checkpoint->is_pattern && job.checkpoint_of(task) != nullptr
             ? InputTarget::beside_checkpoint
             : InputTarget::directory;
}

/// With a pattern, every node of a gang gets the changes of node 0 beneath its own. Returns their
/// tree, or "".
inline ContentId first_node_changes(const JobRecord& job, TaskId task) {
  const TaskId first = first_node_of(*job.description, task);
  const command::Checkpoint* saved = first != task ? job.checkpoint_of(first) : nullptr;
  return saved != nullptr && *job.description->checkpoint->is_pattern ? saved->tree : "";
}

}  // namespace gpl::peer
