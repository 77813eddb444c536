#pragma once

#include <optional>

#include "gpl/core/cluster_state.h"

namespace gpl {

/// A peer that is kept for a waiting job, the holder. A later job may start there if it fits beside
/// the holder, if its time limit ends first, or if the holder can preempt it.
class Reservation {
 public:
  /// `free_by`: when the job can start there, if that is known. `view` is the peer's.
  Reservation(const ClusterState& state, const QueuePlace& job, const Requirement& asked,
              PeerId peer, const PeerView& view, std::optional<Instant> free_by);

  PeerId peer() const { return peer_; }
  const Requirement& asked() const { return asked_; }
  /// Whether the holder can preempt this job, which may therefore use all that is reserved.
  bool can_preempt(const JobDescription& job) const { return *job.preemptible && preempts_; }
  bool lets_end_before(const std::optional<Duration>& time_limit, Instant now) const;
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

}  // namespace gpl
