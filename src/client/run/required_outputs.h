#pragma once

#include "gpl/client/fetch.h"
#include "gpl/client/peer_run.h"

namespace gpl::client {

/// Returns whether each of Attachment::required_outputs existed when the job ended, and prints
/// those that did not. In a grid, and with a placeholder, each task must have had its own.
bool check_required_outputs(Session& session, JobId job, const Attachment& attachment,
                            JobFiles& files, const Voice& voice);

}  // namespace gpl::client
