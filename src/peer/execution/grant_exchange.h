#pragma once

#include "gpl/core/call_grants.h"
#include "peer/cluster/cluster.h"
#include "peer/execution/assignments.h"
#include "peer/execution/keeper_link.h"
#include "peer/results/mirrors.h"

namespace gpl::peer {

/// Carries the keeper's requests for grants to home peers, and acts on this peer's CallGrants. Used
/// on the loop's thread.
class GrantExchange {
 public:
  struct Dependencies {
    const LocalPeer& local;
    Cluster& cluster;
    KeeperLink& keeper;
    Mirrors& mirrors;
    const Assignments& assignments;
  };

  explicit GrantExchange(const Dependencies& deps);

  void forward(const wire::AskGrant& request);
  /// The caller has checked that the sender may report on these attempts.
  bool grant(const wire::AskGrant& request);

 private:
  Clocks clocks() const;
  void settle_later();
  void settle();

  Dependencies deps_;
  CallGrants grants_;
  posix::Timer timer_;
  Moment proposes_again_at_;
  Ticket ticket_;
};

}  // namespace gpl::peer
