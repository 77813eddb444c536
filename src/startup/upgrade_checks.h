#pragma once

#include <string>
#include <vector>

#include "gpl/core/job.h"
#include "gpl/core/result.h"

/// Examines a machine whose running peer has another protocol, and so responds to no request.
namespace gpl::startup {

/// Queries the cluster with `program`, a gpl of its version. Returns a line "peer ID NAME" for each
/// reachable peer, or "" if the query fails.
std::string list_reachable_peers(const std::string& program);

/// Whether a loss of contact with the cluster restarts or ends the job.
bool needs_contact(const JobDescription& job);

/// Returns the numbers of the jobs running here that pass the filter. Reads the attempts'
/// directories, so it needs neither the peer nor a leader.
Result<std::vector<std::string>> list_running_jobs(const std::string& state_directory,
                                                   bool (*filter)(const JobDescription&));

}  // namespace gpl::startup
