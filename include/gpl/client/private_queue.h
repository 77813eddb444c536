#pragma once

#include <memory>
#include <string>

#include "gpl/client/session.h"
#include "gpl/config/folders.h"
#include "gpl/core/requirement.h"

/// The client's side of the private queue. See docs/internals/private-queue.md.
namespace gpl::client {

/// Returns why new work belongs to a cluster that the search has not tried, or "". It then goes to
/// the private queue only if the user names that. The text follows "because".
std::string preferred_cluster(const config::Folders& folders);

/// Returns why this process must not create a private queue although it has found no cluster, or
/// "". The text follows "because".
std::string private_queue_obstacle(const config::Folders& folders);

/// Connects to the private queue, and starts its peer whenever that is not running. Returns null if
/// there is no queue, unless `may_create` is set and nothing prevents it. `voice` outlives it.
Result<std::unique_ptr<Session>> open_private_queue(const config::Folders& folders, bool may_create,
                                                    const Voice& voice);

/// The settings of this shell for a job of the private queue. Empty for any other session.
Boxed<SubmittingShell> shell_for(const Session& session);

/// For a user whose commands now go to a cluster: says how to reach the private queue, if any.
void report_private_queue(const config::Folders& folders, const Voice& voice);

}  // namespace gpl::client
