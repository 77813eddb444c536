#pragma once

#include <map>
#include <vector>

#include "gpl/client/job_choice.h"
#include "gpl/core/job.h"
#include "gpl/core/result.h"

namespace gpl::jobspec {

/// The new jobs of one `gpl rerun`, by the original job. An array may become several jobs. The list
/// is empty if the job could not be resubmitted.
using Reruns = std::map<JobId, std::vector<JobId>>;

/// Sorts the jobs by number if any of them is listed before a job that it depends on.
void sort_for_rerun(std::vector<client::ChosenJob>& jobs);

/// Returns the job's dependencies on jobs in `reruns`, redirected to their new jobs. Fails if one
/// of those could not be resubmitted.
Result<std::vector<Dependency>> dependencies_of_rerun(const wire::JobSummary& job,
                                                      const Reruns& reruns);

/// Warns if the job needed the success of a job that has not succeeded and is not in `reruns`.
/// The conditions on the jobs of inputs are never dropped.
void warn_of_dropped_dependency(client::Session& session, const wire::JobSummary& job,
                                const Reruns& reruns, const client::Voice& voice);

}  // namespace gpl::jobspec
