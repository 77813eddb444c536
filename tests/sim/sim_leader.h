#pragma once

// The product's Leader in the process on a member's machine: gives it its events and timers, and
// takes what peers and clients want of it.

#include <functional>
#include <memory>
#include <optional>

#include "gpl/core/scheduler.h"
#include "gpl/wire/link_message.h"
#include "peer/cluster/log/leader.h"
#include "sim/machine.h"
#include "sim/world.h"

namespace gpl::sim {

class SimLeader {
 public:
  using Send = std::function<void(raft::NodeId to, const wire::LinkMessage& message)>;
  /// What became of a client's command. Nothing: not known; it may have been taken.
  using Answer = std::function<void(std::optional<Applied>)>;

  SimLeader(World& world, const Setup& setup, Machine& machine, Send send);

  // Events of the machine's process.
  void after_event();
  void applied(const peer::AppliedEntry& entry);
  void restored() { scheduler_.restart(); }
  /// Renew or Propose, of another peer or its own.
  void receive(raft::NodeId from, const wire::LinkMessage& message);
  /// The process died, or has stopped.
  void down();

  /// A client's command. False: this is not the leader.
  bool propose(Command command, Answer answer);

 private:
  peer::Leader& leader();
  /// An event of the process: what the leader proposes in it is an event of the replica too.
  template <class F>
  void event(F&& what);
  void take(raft::NodeId from, const Renew& question);
  void take(raft::NodeId from, const wire::Propose& ask);
  void arm_timer();

  World& world_;
  const Setup& setup_;
  Machine& machine_;
  Send send_;
  Scheduler scheduler_;                   ///< see Setup::uses_real_scheduler
  std::unique_ptr<peer::Leader> leader_;  ///< as long as the process lives
  std::optional<Micros> tick_due_;
  std::uint64_t tick_number_ = 0;
};

}  // namespace gpl::sim
