#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "gpl/client/session.h"
#include "gpl/wire/load_message.h"

namespace gpl::client {

/// Returns one element for each job. It is empty if the job has not run.
std::vector<wire::JobResources> fetch_resources(Session& session,
                                                const std::vector<wire::JobSummary>& jobs);

/// The labels and lines of `gpl status JOB` that compare use with the reservation. `unit` is
/// "task", "node" or "replica" if the job has several, and otherwise empty.
std::vector<std::pair<std::string, std::string>> format_resources(
    const wire::JobResources& resources, const std::string& unit);

}  // namespace gpl::client
