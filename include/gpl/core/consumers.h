#pragma once

#include <algorithm>
#include <optional>

#include "gpl/core/cluster_state.h"

namespace gpl {

/// The job from whose unsaved files this one resumes, if any.
inline std::optional<JobId> unsaved_origin(const JobDescription& job) {
  if (!job.checkpoint || *job.checkpoint->generation != Generation::unsaved) return std::nullopt;
  return *job.checkpoint->rerun_of;
}

/// Whether the job needs output files of `producer`.
inline bool consumes(const JobRecord& job, JobId producer) {
  return unsaved_origin(*job.description) == producer ||
         std::ranges::any_of(*job.description->spec.inputs, [&](const JobInput& input) {
           return input.job == producer ||
                  std::ranges::count(*input.layers, producer, &InputLayer::job) > 0;
         });
}

/// Whether an unfinished job needs files that `producer` was submitted with.
inline bool has_source_consumer(const ClusterState& state, JobId producer) {
  if (!state.has_dependents(producer)) return false;
  for (const JobRecord* job = state.job_after(producer); job != nullptr;
       job = state.job_after(job->id))
    for (const JobInput& input : *job->description->spec.inputs)
      for (const InputLayer& layer : *input.layers)
        if (layer.job == producer && layer.is_source && !job->has_ended()) return true;
  return false;
}

}  // namespace gpl
