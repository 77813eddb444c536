#pragma once

#include "gpl/client/session.h"

namespace gpl::slurm_commands {

/// Watches a job that was just submitted, because only the workers can check its directory.
/// Returns true once it has started, and an error if it has failed to start. Returns false if it
/// has to wait, or if its start is not confirmed within three seconds.
Result<bool> check_job_start(client::Session& session, JobId id, const JobDescription& job);

/// Cancels a job whose ID the caller does not get. Returns whether the cluster confirmed that.
bool withdraw_job(client::Session& session, JobId id);

}  // namespace gpl::slurm_commands
