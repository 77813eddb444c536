#pragma once

#include <vector>

#include "gpl/core/worker.h"
#include "gpl/posix/loop.h"
#include "gpl/wire/keeper_message.h"
#include "peer/pool.h"

namespace gpl::peer {

struct Parts;

/// What the cluster's state places on this machine, its keeper is made to run: does what a Worker
/// wants done, which compares the two whenever something has changed.
class Assignments {
 public:
  explicit Assignments(Parts& parts);

  /// The state, the leader, or what is lent here has changed: looks at the end of the turn.
  void look_again();

  /// To be told what has happened: that is looked at, too.
  Worker& tell_worker() {
    look_again();
    return worker_;
  }
  /// What never came to the keeper.
  void failed(const Fence& attempt, Outcome outcome);

 private:
  void look();
  void recall_outcomes(const ClusterState& state);
  void perform(WorkerOutput output);

  Parts& parts_;
  Worker worker_;
  bool looks_ = false;
  posix::Timer again_;
  Ticket ticket_;
};

}  // namespace gpl::peer
