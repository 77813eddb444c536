#pragma once

#include <string>
#include <utility>
#include <vector>

#include "gpl/views/json.h"
#include "gpl/wire/client_message.h"

namespace gpl::client {

/// Returns the labels and texts that `gpl status JOB` prints about a job's provenance.
std::vector<std::pair<std::string, std::string>> format_provenance(const wire::JobSummary& job);

/// Returns the object `provenance` of gpl-status(1), or null for a job without a description.
Json provenance_json(const wire::JobSummary& job);

}  // namespace gpl::client
