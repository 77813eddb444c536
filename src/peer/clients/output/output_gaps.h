#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "gpl/core/cluster_state.h"
#include "gpl/core/id.h"

/// Determines which output a complete response needs, and describes the part that is missing.
namespace gpl::peer {

/// Output that a worker has, or may have.
struct ExpectedOutput {
  PeerId worker;
  std::vector<PeerId> copies = {};    ///< their holders
  std::vector<TaskRange> tasks = {};  ///< empty if unknown
  /// Set if each task is known to have output. Otherwise, only the worker knows whether there is
  /// any.
  std::optional<AttemptId> assignment = {};
};

/// Returns the tasks among `tasks` whose StoredTasks row has output. With `unfinished`, it adds the
/// tasks that are assigned or were lost.
std::vector<ExpectedOutput> expected_output(const ClusterState& state, const JobRecord& job,
                                            const std::optional<TaskRange>& tasks, bool unfinished);

struct OutputGap {
  enum class Cause : std::uint8_t { unreachable, lost, unreadable, deleted };
  Cause cause = Cause::deleted;
  std::string machines;          ///< the names of the peers that the cause refers to
  std::vector<TaskRange> tasks;  ///< empty if unknown
  std::string detail = {};       ///< the error, for Cause::unreadable
};

/// Returns one message for all gaps. It names at most five combinations of cause and machine.
std::string format_output_gaps(const JobRecord& job, const std::vector<OutputGap>& gaps);

}  // namespace gpl::peer
