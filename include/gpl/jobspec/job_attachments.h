#pragma once

#include <string>
#include <string_view>

#include "gpl/client/session.h"
#include "gpl/core/result.h"
#include "gpl/wire/client_message.h"

namespace gpl::jobspec {

/// Downloads one of the files that attachments.h lists. Fails for another user's job.
Result<std::string> fetch_attachment(client::Session& session, JobId job, std::string_view path);

/// Replaces the beginning of a long command with all of it, and clears `has_long_command`. The job
/// stays unchanged if the command cannot be downloaded.
void complete_long_command(client::Session& session, wire::JobSummary& job);

}  // namespace gpl::jobspec
