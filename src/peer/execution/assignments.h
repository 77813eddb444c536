#pragma once

#include <vector>

#include "gpl/core/worker.h"
#include "gpl/posix/loop.h"
#include "gpl/wire/keeper_message.h"
#include "peer/base/local_peer.h"
#include "peer/base/pool.h"
#include "peer/cluster/cluster_events.h"
#include "peer/cluster/replicated_state.h"
#include "peer/execution/checkpoints.h"
#include "peer/execution/ended_attempts.h"
#include "peer/execution/keeper_link.h"
#include "peer/execution/neighbours.h"
#include "peer/execution/preparation/preparation.h"
#include "peer/storage/local_attempts.h"

namespace gpl::peer {

/// What the cluster's state places on this machine, its keeper is made to run: does what a Worker
/// wants done, which compares the two whenever something has changed.
class Assignments {
 public:
  struct Dependencies {
    const LocalPeer& local;
    ReplicatedState& replicated;
    LocalAttempts& attempts;
    KeeperLink& keeper;
    Neighbours& neighbours;
    Preparation& preparation;
    EndedAttempts& ended;
    Checkpoints& checkpoints;
  };

  Assignments(const Dependencies& deps, ClusterEvents& events);

  /// The state, the leader, or what is lent here has changed: looks at the end of the turn.
  void look_again();

  /// To be told what has happened: that is looked at, too.
  Worker& tell_worker() {
    look_again();
    return worker_;
  }
  /// See Worker::has.
  void keeper_has(const Fence& attempt, std::optional<Instant> started_at);
  bool is_current() const { return worker_.is_current(deps_.local.loop.now()); }
  /// Ends an attempt that never reached the keeper. See Worker::fails_everywhere for `everywhere`.
  void failed(const Fence& attempt, Outcome outcome, bool everywhere = false);
  /// See Worker::set_in_use.
  void set_in_use(const Fence& attempt, bool is_in_use) {
    if (worker_.set_in_use(deps_.local.loop.now(), attempt, is_in_use)) look_again();
  }

 private:
  void look();
  void recall_outcomes(const ClusterState& state);
  void perform(WorkerOutput output);

  Dependencies deps_;
  Worker worker_;
  bool looks_ = false;
  posix::Timer again_;
  posix::Timer after_starts_;
  Ticket ticket_;
};

}  // namespace gpl::peer
