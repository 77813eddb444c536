#pragma once

#include <functional>
#include <string>

#include "gpl/client/voice.h"
#include "gpl/dev/ssh_entry.h"
#include "gpl/dev/sync_record.h"

namespace gpl::dev {

/// Records the files that a new session has received: those that are unchanged since `selected_at`.
Status record_submitted_files(SyncRecord record, const JobDescription& job, Instant selected_at);

/// Copies the project's local edits and commits to its session. It reconnects until `has_ended`
/// returns true or an error. Requires that SIGPIPE is ignored.
Status sync_project(SyncRecord record, const JobDescription& job, const SshEntry& entry,
                    const std::function<Result<bool>()>& has_ended, const client::Voice& voice);

}  // namespace gpl::dev
