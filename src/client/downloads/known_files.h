#pragma once

#include "gpl/artifact/delivery.h"
#include "gpl/client/session.h"
#include "gpl/core/id.h"

/// Recognizes the local files that a job's download may replace. A file counts as unknown if the
/// records that would identify it are lost or unreachable.
namespace gpl::client {

using IsKnown = decltype(artifact::Sparing::is_known);

/// Accepts earlier downloads, and files that have the name and content of one in the job's source.
/// Requests the source's listing when it first needs it. The session must outlive the function.
IsKnown known_to_job(Session& session, JobId job);

/// Accepts earlier downloads, and the files that were copied for the run.
IsKnown known_to_local_run(JobId run);

}  // namespace gpl::client
