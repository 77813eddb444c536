#pragma once

#include <span>

#include "client/downloads/landing.h"
#include "client/downloads/wanted_file.h"
#include "gpl/client/progress_line.h"
#include "gpl/client/session.h"
#include "gpl/core/id.h"
#include "gpl/transfer/download_target.h"

namespace gpl::client {

/// Downloads files that have a manifest into `landing`, through the session's peer. Runs the
/// session's loop until the download ends, the session fails or `interrupted` becomes true. In the
/// last two cases, every file fails with Code::busy.
transfer::Failures download_chunks(Session& session, JobId job, bool is_source,
                                   std::span<const WantedFile> wanted, const Landing& landing,
                                   TransferLine& line, const bool& interrupted);

}  // namespace gpl::client
