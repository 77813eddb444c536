#pragma once

#include <string>
#include <utility>
#include <vector>

#include "gpl/client/session.h"
#include "gpl/wire/client_message.h"

/// Describes services to people. Unless noted, `job` must have JobSummary::service. All returned
/// text is safe to print.
namespace gpl::client {

/// For the STATE column: "serving 1/2". Returns "" if the state of an ordinary job applies.
std::string format_service_state(const wire::JobSummary& job);
/// The note after the name in a table: updates and failures.
std::string format_service_note(const wire::JobSummary& job);
/// The labelled lines of `gpl status JOB`.
std::vector<std::pair<std::string, std::string>> format_service_details(const wire::JobSummary& job,
                                                                        Instant now);
/// "exited with code 1", "not ready within 20m: /health returned 503".
std::string format_replica_failure(const ReplicaFailure& failure);
/// "starting on lab1: /health returned 503".
std::string format_replica(const wire::ReplicaSummary& replica);

/// Fills ServiceSummary::last_lines for the first few of `jobs` that are failing services. The
/// lines stay empty if the caller may not read the log, or if that takes more than a second.
void read_last_lines(Session& session, std::vector<wire::JobSummary>& jobs, std::size_t max_lines);
/// Returns the block that shows those lines. It is empty for any job without them.
std::string format_last_lines(const wire::JobSummary& job);

}  // namespace gpl::client
