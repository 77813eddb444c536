#pragma once

#include <cstddef>
#include <optional>
#include <vector>

#include "core/place/room.h"
#include "gpl/core/cluster_state.h"
#include "gpl/core/scheduler.h"

namespace gpl {

/// A peer that is kept for a waiting job, the holder. A later job may start there if it fits beside
/// the holder, if its time limit and grace period end first, or if the holder can preempt it.
class Reservation {
 public:
  /// The time that is allowed for a preempted job to stop.
  static constexpr Duration max_stop_time = seconds(60);

  /// `free_by`: when the job can start there, if that is known. `view` is the peer's.
  Reservation(const ClusterState& state, const QueuePlace& job, const Requirement& asked,
              PeerId peer, const PeerView& view, std::optional<Instant> free_by);

  PeerId peer() const { return peer_; }
  const Requirement& asked() const { return asked_; }
  /// Whether the holder can preempt this job within `max_stop_time`. It may then use all that is
  /// reserved.
  bool can_preempt(const JobDescription& job) const;
  bool lets_end_before(const JobSpec& job, Instant now) const;
  /// Calls `judge` once.
  bool lets_beside(JobId job, const Allocation& allocation, Instant now);
  /// Records the assignment of a later job.
  void note(JobId job, const Allocation& allocation);

 private:
  Requirement asked_;
  PeerId peer_;
  bool preempts_;
  std::optional<Instant> free_by_;
  PeerView beside_;  ///< with nothing held but by jobs behind
};

/// A room that a waiting job could reserve.
struct Opening {
  std::size_t room = 0;
  std::optional<Instant> free_by;
};

/// The best comes first. Those in `before` come first while the job must keep them.
std::vector<Opening> find_openings(const ClusterState& state, Instant now, PassAtWork& work,
                                   const JobRecord& record, const Requirement& asked,
                                   const KeptPeer& before);

/// Like `with_services_only`. The end of a job outside the cluster is unknown, so after a while it
/// counts as a service.
PeerView with_lasting_holds(const ClusterState& state, Room& room, Instant now);

}  // namespace gpl
