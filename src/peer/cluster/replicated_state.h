#pragma once

#include <functional>
#include <memory>
#include <utility>

#include "gpl/core/cluster_state.h"
#include "gpl/core/command.h"
#include "gpl/core/id.h"
#include "gpl/posix/loop.h"
#include "peer/base/pool.h"
#include "peer/cluster/log/consensus.h"

namespace gpl::peer {

/// A stable handle to the replicated state. The Consensus behind it is replaced when this peer
/// joins a new epoch, so components keep this handle, and never a Consensus or a ClusterState.
class ReplicatedState {
 public:
  ReplicatedState(posix::Loop& loop, PeerId self) : loop_(loop), self_(self) {}

  /// Returns null while the log is closed or still being read.
  const ClusterState* state() const { return consensus_ ? consensus_->state() : nullptr; }
  /// Like `state`, but also null until the state is ready.
  const ClusterState* known_state() const { return ready_ ? state() : nullptr; }
  const JobRecord* known_job(JobId job) const;
  /// Calls `visit` for every job after `after`, one batch per loop iteration. Then calls `done`,
  /// with false if the state became unavailable. Neither is called once `asker` is dropped. `asker`
  /// must not move.
  void walk_jobs(const Ticket& asker, std::function<void(const JobRecord&)> visit,
                 std::function<void(bool)> done, JobId after = {});
  /// Whether the cluster knows that this peer accepts no work and has none.
  bool is_drained() const;
  /// Whether everything committed before this start has been applied, and components have been
  /// notified.
  bool is_ready() const { return ready_; }

  /// False before the log is opened, and after a failure to join a new epoch.
  bool is_open() const { return consensus_ != nullptr; }
  /// Requires `is_open`. The reference is valid until control returns to the loop.
  Consensus& consensus() const { return *consensus_; }
  /// See Consensus::propose. Requires `is_open`.
  void propose(Command command, Consensus::Done done) {
    consensus_->propose(std::move(command), std::move(done));
  }

  /// Keeps this peer from following the log lazily for a while.
  void note_client() {
    client_seen_at_ = loop_.now();
    if (consensus_) consensus_->set_lazy(false);
  }
  Moment client_seen_at() const { return client_seen_at_; }

  // For the owner.
  void attach(std::unique_ptr<Consensus> consensus) { consensus_ = std::move(consensus); }
  void close() { consensus_.reset(); }
  void set_ready(bool ready) { ready_ = ready; }

 private:
  posix::Loop& loop_;
  PeerId self_;
  std::unique_ptr<Consensus> consensus_;
  bool ready_ = false;
  Moment client_seen_at_;
};

}  // namespace gpl::peer
