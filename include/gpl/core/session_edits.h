#pragma once

#include "gpl/core/cluster_state.h"

/// The *edits* of a development session are the small files that were created or changed in it.
namespace gpl {

/// An abridged description lacks `is_session`, but keeps the port and the command that gpl has set.
/// The result must not change when the job ends, or its checkpoint would invalidate a snapshot.
inline bool is_dev_session(const JobSpec& spec) {
  return *spec.port && spec.command.size() >= 2 && spec.command[0] == "gpl" &&
         spec.command[1] == "dev";
}

/// Whether the job's checkpoints hold its edits, as saved output files.
inline bool saves_edits(const JobRecord& job) {
  const JobSpec& spec = job.description->spec;
  return is_dev_session(spec) && spec.staging != StagingMode::none && !job.rules->saves_no_edits;
}

/// Whether the job may have checkpoints. That does not imply a checkpoint directory.
inline bool takes_checkpoints(const JobRecord& job) {
  return job.description->checkpoint || saves_edits(job);
}

/// No attempt can resume from the checkpoint of a job without a checkpoint directory.
inline bool may_record(const JobRecord& job, const command::Checkpoint& checkpoint) {
  return job.description->checkpoint || (saves_edits(job) && *checkpoint.has_only_outputs);
}

/// Whether the checkpoint has nothing but edits. Users do not see it as a checkpoint.
inline bool has_only_edits(const JobRecord& job, const command::Checkpoint& checkpoint) {
  return *checkpoint.has_only_outputs && saves_edits(job);
}

}  // namespace gpl
