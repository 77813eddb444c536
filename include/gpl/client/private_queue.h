#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "gpl/client/cluster.h"
#include "gpl/client/session.h"
#include "gpl/config/folders.h"
#include "gpl/core/requirement.h"

/// The client's side of the private queue. See docs/internals/private-queue.md.
namespace gpl::client {

/// Returns why new work belongs to a cluster that the search has not tried, or "". Detached work
/// then goes to the private queue only if the user names that. The text follows "because".
std::string preferred_cluster(const config::Folders& folders);

/// The state directory that the private queue has, or would get.
std::string private_queue_directory(const config::Folders& folders);

/// Connects to the private queue, and starts its peer whenever that is not running. Attached work
/// may get a child peer instead. Returns null only for QueueUse::if_present, if there is no queue.
/// `voice` outlives the session. `is_plain`: see ClusterChoice.
Result<std::unique_ptr<Session>> open_private_queue(const config::Folders& folders, QueueUse use,
                                                    const Voice& voice, bool is_plain = false);

/// In a job of a private peer, makes `choice` lead to a new child peer instead of that one.
void leave_enclosing_queue(ClusterChoice& choice);

/// The error for a starter of the queue that has failed with this output.
Error queue_start_error(std::string_view output);

/// Whether the session's peer is a private one that can use a guard of this process.
bool can_offer_guard(const Session& session);

/// The settings of this shell for a job of the private queue. Empty for any other session.
Boxed<SubmittingShell> shell_for(const Session& session);

/// For a user whose commands now go to a cluster: says how to reach the private queue, if any.
void report_private_queue(const config::Folders& folders, const Voice& voice);

}  // namespace gpl::client
