#pragma once

#include <algorithm>

#include "gpl/core/cluster_state.h"
#include "gpl/core/job.h"
#include "peer/execution/job_inputs.h"

namespace gpl::peer {

inline bool has_inputs_for(const JobSpec& spec, InputTarget target) {
  return std::ranges::any_of(*spec.inputs, [&](const JobInput& input) {
    return is_value_input(spec, input) == (target == InputTarget::arguments);
  });
}

/// Whether the task's tree must be composed with inputs, or with the checkpoint of another job.
inline bool needs_composed_tree(const JobRecord& job, TaskId task) {
  const command::Checkpoint* saved = job.checkpoint_of(task);
  return has_inputs_for(job.description->spec, InputTarget::directory) ||
         (saved != nullptr && *saved->is_inherited);
}

}  // namespace gpl::peer
