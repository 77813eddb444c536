#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "gpl/core/id.h"
#include "gpl/core/time.h"

namespace gpl {

class ClusterState;

/// When and where a job's next task starts if every job runs until its time limit.
struct StartEstimate {
  Instant at = {};
  std::vector<std::string> peers = {};
  friend bool operator==(const StartEstimate&, const StartEstimate&) = default;
};

/// Plays the first 100 queued jobs forward, or only those up to `last`. A job has no entry if it
/// fits now, if it must wait for a job without a time limit, or if the fixed budget of work ran out
/// before its turn. This is too slow for every row of a listing.
std::map<JobId, StartEstimate> estimate_starts(const ClusterState& state, Instant now,
                                               std::optional<JobId> last = {});

}  // namespace gpl
