#pragma once

#include "gpl/client/session.h"
#include "gpl/client/voice.h"
#include "gpl/core/job.h"

namespace gpl::client {

/// Warns of excluded machines that the cluster does not know. Most jobs need no request to the
/// peer for this.
void warn_of_placement(Session& session, const JobDescription& job, const Voice& voice);

}  // namespace gpl::client
