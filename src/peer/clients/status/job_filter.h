#pragma once

#include <functional>
#include <string>

#include "gpl/core/cluster_state.h"
#include "gpl/wire/load_message.h"

namespace gpl::peer {

/// Returns the user of a job as listings display it.
using UserOf = std::function<std::string(const JobRecord&)>;

/// Classifies the ended tasks of a job. The first failure decides. Ctrl-C is a cancellation.
wire::EndKind classify_end(const ClusterState& state, const JobRecord& job);

/// Searches only the part of a command that every member may see. The directory and the grid's
/// values count only if the job `is_readable` for the client.
bool matches_filter(const wire::JobFilter& filter, const ClusterState& state, const JobRecord& job,
                    const UserOf& user_of, bool is_readable);

}  // namespace gpl::peer
