#pragma once

#include "gpl/client/submission.h"
#include "gpl/jobspec/job_request.h"

namespace gpl::jobspec {

/// The output of --dry-run: the files that would be uploaded or left out, the origins of the
/// options, and the skipped defaults. `table` has the command's options. `session` is null without
/// a cluster.
Result<std::string> dry_run_text(client::Session& session, std::span<const cli::OptionRow> table,
                                 const JobRequest& asked, const Surroundings& around,
                                 const client::Voice& voice);

}  // namespace gpl::jobspec
