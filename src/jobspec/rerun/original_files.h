#pragma once

#include "gpl/jobspec/rerun_request.h"

namespace gpl::jobspec {

/// Submits a changed job on the original tree. It uploads only the data, attachments and
/// environment that the changes name, and the peer merges them into that tree.
Result<JobId> submit_with_original_files(client::Session& session, const JobRequest& request,
                                         const Rerun& rerun, const Surroundings& around,
                                         const client::Voice& voice);

}  // namespace gpl::jobspec
