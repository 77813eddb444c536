#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "gpl/core/cluster_state.h"
#include "gpl/core/result.h"

namespace gpl::peer {

/// Where a peer keeps its old log after it has joined the recovered cluster with this epoch.
std::string discarded_log_path(const std::string& state_directory, std::uint64_t epoch);

/// Applies uncommitted entries too, because the log does not record which ones were committed.
/// `descriptions` gets those that the state has abridged. Blocks.
Result<ClusterState> replay_closed_log(const std::string& path,
                                       std::map<JobId, JobDescription>* descriptions = nullptr);

}  // namespace gpl::peer
