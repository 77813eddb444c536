#pragma once

#include "gpl/jobspec/job_request.h"

namespace gpl::jobspec {

/// Settles what a batch script leaves to the cluster: the number of nodes for --ntasks, and the
/// GPUs of --exclusive. `job` is the one to submit for `request`, and stays unchanged if no size
/// fits. `session` is null for a run without a worker.
void size_batch_job(client::Session& session, const JobRequest& request, JobDescription& job,
                    const client::Voice& voice);

}  // namespace gpl::jobspec
