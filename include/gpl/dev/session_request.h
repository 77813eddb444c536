#pragma once

#include <string>

#include "gpl/cli/option_table.h"
#include "gpl/client/job_choice.h"
#include "gpl/jobspec/job_request.h"

namespace gpl::dev {

/// Whether any of the options describes the job, and so applies only to a new session.
bool has_job_options(const cli::ParsedOptions& options);

/// Submits a session with the current directory, the options and the project's defaults.
Result<JobId> submit_session(const cli::ParsedOptions& options, const std::string& name,
                             const client::Voice& voice);

/// Resolves the argument of --from. An array gets a task: by default its first failed one.
Result<client::ChosenJob> choose_origin(client::Session& peer, const std::string& selector);

/// Submits a session with the files, environment, resources and checkpoint of `origin`.
Result<JobId> submit_session_from(client::Session& peer, const client::ChosenJob& origin,
                                  const cli::ParsedOptions& options, const std::string& name,
                                  const client::Voice& voice);

/// The job that `submit_session` would queue.
Result<jobspec::JobRequest> read_session_request(const cli::ParsedOptions& options,
                                                 const std::string& name);

}  // namespace gpl::dev
