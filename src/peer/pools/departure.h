#pragma once

#include <optional>

#include "gpl/core/ephemeral_life.h"
#include "peer/cluster/cluster.h"
#include "peer/execution/execution.h"

namespace gpl::peer {

/// Carries out the decisions of an EphemeralLife, and stops the loop at its end.
class Departure {
 public:
  Departure(const LocalPeer& local, Cluster& cluster, Execution& execution,
            const EphemeralOptions& options);

  void signalled(bool hits_jobs);
  /// Whether the cluster has all outcomes. No later failure matters then.
  bool has_handed_back() const { return phase_ == EphemeralLife::Phase::leaving; }
  const std::optional<Error>& failure() const { return failure_; }

 private:
  Clocks clocks() const;
  void step();

  const LocalPeer& local_;
  Cluster& cluster_;
  Execution& execution_;
  EphemeralLife life_;
  EphemeralLife::Phase phase_ = EphemeralLife::Phase::serving;
  std::optional<Error> failure_;
  bool is_step_due_ = false;
  posix::Timer next_step_;
  Ticket ticket_;
};

}  // namespace gpl::peer
