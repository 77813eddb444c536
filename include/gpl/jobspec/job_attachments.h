#pragma once

#include "gpl/client/session.h"
#include "gpl/core/result.h"
#include "gpl/wire/client_message.h"

namespace gpl::jobspec {

/// Replaces the beginning of a long command with all of it, and clears `has_long_command`. The job
/// stays unchanged if the command cannot be downloaded.
void complete_long_command(client::Session& session, wire::JobSummary& job);

}  // namespace gpl::jobspec
