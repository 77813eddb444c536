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

/// Whether each attempt has a tree of its own, which is composed only when its turn comes.
inline bool has_attempt_trees(const JobDescription& job) {
  return !tree_of(job, DataSet::Kind::task_files).empty() ||
         (job.checkpoint &&
          (*job.checkpoint->is_pattern || *job.checkpoint->generation == Generation::unsaved)) ||
         std::ranges::any_of(*job.spec.inputs,
                             [](const JobInput& input) { return *input.is_by_task; });
}

/// The tree to which inputs are added. The checkpoint of a pattern comes on top of those.
inline ContentId base_tree_of(const JobRecord& job, TaskId task) {
  const auto& checkpoint = job.description->checkpoint;
  return checkpoint && *checkpoint->is_pattern ? job.description->tree : job.tree_of(task);
}

/// Whether the task's tree must be composed with inputs, or with the checkpoint of another job.
inline bool needs_composed_tree(const JobRecord& job, TaskId task) {
  const command::Checkpoint* saved = job.checkpoint_of(task);
  return has_inputs_for(job.description->spec, InputTarget::directory) ||
         (saved != nullptr && *saved->is_inherited && !*job.description->checkpoint->is_pattern);
}

/// With a pattern, every node of a gang gets the changes of node 0 beneath its own. Returns their
/// tree, or "".
inline ContentId first_node_changes(const JobRecord& job, TaskId task) {
  const TaskId first = first_node_of(*job.description, task);
  const command::Checkpoint* saved = first != task ? job.checkpoint_of(first) : nullptr;
  return saved != nullptr && *job.description->checkpoint->is_pattern ? saved->tree : "";
}

}  // namespace gpl::peer
