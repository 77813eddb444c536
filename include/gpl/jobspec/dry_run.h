#pragma once

#include "gpl/client/submission.h"

namespace gpl::jobspec {

/// --dry-run: what would travel, as a tree of sizes, and what is left out by which rule. `session`:
/// nullptr without a cluster.
Result<std::string> dry_run_text(client::Session* session, client::SubmissionRequest request,
                                 bool as_json, const client::Voice& voice);

}  // namespace gpl::jobspec
