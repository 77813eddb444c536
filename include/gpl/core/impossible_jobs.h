#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>

#include "gpl/core/cluster_state.h"
#include "gpl/core/peer_view.h"

namespace gpl {

/// The stretches of the queue that hold only jobs which the current peers could not run even when
/// idle (--allow-pending). The scheduler skips a stretch in one step, so such jobs do not slow down
/// later rounds. Use one object with one ClusterState object.
class ImpossibleJobs {
 public:
  /// Forgets whatever the state's changes since the last call may have made wrong. `away` is the
  /// set of peers that the scheduler ignores.
  void update(const ClusterState& state, const std::set<PeerId>& away);
  /// Records a placeable job, and joins it to the stretches next to it.
  void add(const ClusterState& state, const QueuePlace& job);
  /// Returns `job` if it is not known to be impossible, or else the next placeable job that is not.
  std::optional<QueuePlace> skip(const ClusterState& state, std::optional<QueuePlace> job) const;
  /// Returns the last place of the stretch that contains `job`, if there is one.
  std::optional<QueuePlace> end_of_stretch(const QueuePlace& job) const;

 private:
  using Stretches = std::map<QueuePlace, QueuePlace>;  ///< from the first place to the last
  Stretches::const_iterator find(const QueuePlace& place) const;

  Stretches stretches_;
  std::set<PeerId> away_;
  std::uint64_t peer_changes_ = 0;
  std::uint64_t queue_entries_ = 0;
};

}  // namespace gpl
