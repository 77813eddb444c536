#pragma once

#include <string>

#include "gpl/core/attempt.h"
#include "gpl/core/job.h"
#include "gpl/posix/spawn.h"

/// The guard's checks of the directories of a job from sbatch or srun.
namespace gpl::attempt {

/// The directory in which the job must create its output file. Returns "" for other jobs, and if
/// the name lacks the job ID, because such a file may exist and be writable.
std::string new_output_directory(const JobSpec& spec);

/// Explains `unshared_directory` and `unwritable_output`. `account` is empty without isolation.
FailedToStart directory_failure(const JobDescription& job, const posix::SpawnFailure& failure,
                                const std::string& peer, const std::string& account);

}  // namespace gpl::attempt
