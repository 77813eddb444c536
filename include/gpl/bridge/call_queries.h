#pragma once

#include <string>

#include "gpl/client/session.h"

// The responses of `gpl python --result` and `--locate` (gpl-protocol(7), FUNCTIONS). Each query
// has a process of its own, so that a slow worker holds up no call.
namespace gpl::bridge {

/// Reports the state of a call, and its serialized answer if it has one. Does not wait for the job.
Result<std::string> query_call_result(client::Session& session, JobId id);

/// Reports whether the value that a call has stored as an output file can be downloaded.
Result<std::string> locate_call_value(client::Session& session, JobId id);

/// Waits until a call that the enclosing job has spawned ends, or is found in a deadlock with that
/// job. The call then stays queued, because it can run once the job has ended.
Result<std::string> await_nested_call(client::Session& session, JobId id);

}  // namespace gpl::bridge
