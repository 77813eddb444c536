#pragma once

#include "gpl/client/submission.h"
#include "gpl/jobspec/job_request.h"

namespace gpl::jobspec {

/// Returns the origins of the request's options, and of those that a cluster job gets from
/// gpl.toml.
std::vector<OptionOrigin> origins_in_cluster(const JobRequest& request,
                                             const config::Configuration& configuration);

/// --dry-run: what would travel, as a tree of sizes, and what is left out by which rule. `session`:
/// nullptr without a cluster.
Result<std::string> dry_run_text(client::Session* session, client::SubmissionRequest request,
                                 std::vector<OptionOrigin> origins, bool as_json,
                                 const client::Voice& voice);

}  // namespace gpl::jobspec
