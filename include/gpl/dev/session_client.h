#pragma once

#include <optional>
#include <string>

#include "gpl/client/session.h"
#include "gpl/dev/ssh_entry.h"

/// A client's requests about a development session. `peer` is its connection to the cluster.
namespace gpl::dev {

/// Returns the job with its description.
Result<wire::JobSummary> describe_job(client::Session& peer, JobId job);

/// Returns the caller's newest session of this name that has not ended, if there is one. That
/// includes one that this machine has started through another ssh host, and so as another owner.
Result<std::optional<JobId>> find_session(client::Session& peer, const std::string& name,
                                          const std::string& state_directory);

/// Waits until the session runs, and makes it accept `public_key`. Code::busy after SIGINT. If the
/// job ends first, Code::not_found with the end of its output.
Result<SessionLogin> await_session(client::Session& peer, JobId job, const std::string& public_key,
                                   const client::Voice& voice);

/// Logs in, and warns if that works only without a terminal. An error has the messages of ssh and
/// of the session's sshd.
Status check_login(client::Session& peer, JobId job, const SshEntry& entry,
                   const client::Voice& voice);

/// ssh's ProxyCommand: connects standard input and output to the session's sshd. It ends the
/// process when either side closes, and returns only on failure.
Error proxy_to_session(client::Session& peer, JobId job, const config::Folders& folders,
                       const client::Voice& voice);

}  // namespace gpl::dev
