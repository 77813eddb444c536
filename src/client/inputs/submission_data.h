#pragma once

#include "gpl/client/submission.h"

namespace gpl::client {

/// Turns each --data into selected files, or into an input that the worker fetches. Afterwards
/// `request.data` has only the data that this client uploads.
Status settle_data(Session& session, SubmissionRequest& request, artifact::Selection& selection,
                   const Voice& voice);

}  // namespace gpl::client
