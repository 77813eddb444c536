#pragma once

#include <vector>

#include "gpl/jobspec/job_request.h"
#include "gpl/jobspec/rerun_order.h"

namespace gpl::jobspec {

/// One job that `gpl rerun` submits.
struct Rerun {
  const wire::JobSummary& job;
  std::vector<TaskRange> tasks;   ///< empty: all
  std::vector<Dependency> after;  ///< on the jobs that are rerun with it
  bool resumes = false;
  bool uses_current_files = false;
  Generation generation = Generation::latest;

  Reruns producers = {};  ///< the jobs of its inputs that are rerun with it
  JobId continues =
      {};  ///< if it has only some of the tasks: the job, or the rerun of its other ones
  bool drops_pin = false;  ///< its --on names a machine that has left the cluster
};

/// Returns the job options among those of `gpl rerun`, with `command` as `rest`.
cli::ParsedOptions job_changes(const cli::ParsedOptions& options, std::vector<std::string> command);

/// Describes the original job again, with only the selected tasks. Requires its description.
Result<JobRequest> original_request(client::Session& session, const Rerun& rerun);

/// Applies `job_changes` to an `original_request`. Project defaults and gpl.toml play no part. Any
/// error is a usage error.
Result<JobRequest> apply_changes(JobRequest request, const cli::ParsedOptions& changes,
                                 const Rerun& rerun);

/// Uploads the current files, or only those that the changes add to the original ones, and submits.
/// Like `submit_unchanged`, it refuses to resume a job that needs lost files.
Result<JobId> submit_rerun(client::Session& session, JobRequest request, const Rerun& rerun,
                           const Surroundings& around, const client::Voice& voice);

/// Submits the job with its original files and options. Peers of all releases accept this.
Result<JobId> submit_unchanged(client::Session& session, const Rerun& rerun,
                               const client::Voice& voice);

}  // namespace gpl::jobspec
