#pragma once

#include <cstdint>
#include <optional>

#include "gpl/core/cluster_state.h"
#include "gpl/core/id.h"

/// Rules for the second copies of a job's output and files.
namespace gpl {

/// The peer that should hold the second copy of what `worker` produced for the job. This is the
/// job's home peer if that is a member, is up and is not the worker. Otherwise it is another member
/// that is up and not draining, preferably one that accepts jobs. The choice depends on the job ID,
/// and changes only when the chosen peer drops out or a new one qualifies. Returns nothing if there
/// is no such peer.
std::optional<PeerId> copy_holder(const ClusterState& state, const JobRecord& job, PeerId worker);

/// Whether an ephemeral worker may hand over its results to this peer: a member without the role
/// worker.
bool can_adopt_results(const ClusterState& state, PeerId peer);

/// The smallest number of members that hold what any one ended task left.
struct CopyCounts {
  std::uint32_t output = 0;
  std::uint32_t files = 0;
  TaskResults left = {};  ///< a count is 0 and has no meaning if no task left that kind of result
  friend bool operator==(const CopyCounts&, const CopyCounts&) = default;
};

/// Unreachable members count. Returns nothing if the job was submitted below level 3, or if no task
/// left anything. The time is linear in the job's StoredTasks rows. An array has one row for each
/// assignment, which is about two seconds of work, and more if adjacent tasks differ in results.
std::optional<CopyCounts> count_copies(const ClusterState& state, const JobRecord& job);

}  // namespace gpl
