#pragma once

// A computer that can be a member of the consensus: its disk, its clocks, and the process with the
// product's Consensus, which dies and is started again.

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "gpl/core/scheduler.h"
#include "peer/cluster/log/consensus.h"
#include "sim/network.h"
#include "sim/setup.h"
#include "sim/sim_clock.h"
#include "sim/sim_disk.h"
#include "sim/sim_host.h"

namespace gpl::sim {

enum class Death {
  killed,      ///< the process alone: the kernel still has what it wrote
  power_lost,  ///< the whole machine
};

class Machine {
 public:
  /// What the cluster around it is told.
  struct Told {
    std::function<void(Machine&, raft::NodeId to, std::uint64_t connection, wire::LinkMessage)>
        send;
    std::function<void()> started;
    std::function<void(Machine&, const Renewed&)> renewed;
    std::function<void(Machine&)> leader_changed;
    std::function<void(Machine&, const peer::AppliedEntry&)> applied;
    std::function<void(Machine&)> restored;
    std::function<void(Machine&)> after_event;
    std::function<void(Machine&)> down;  ///< the process has died, or has closed its log
    std::function<void(Machine&)> lost_power;
  };

  Machine(World& world, Network& network, ConsensusChecker& checker, const Setup& setup,
          std::string name, Told told);
  ~Machine();
  Machine(const Machine&) = delete;
  Machine& operator=(const Machine&) = delete;

  const std::string& name() const { return name_; }
  Endpoint endpoint() const { return endpoint_; }

  /// Becomes a member with an empty disk, and starts.
  void join(raft::NodeId id, const raft::Configuration& bootstrap, bool never_votes);
  /// Is no member any more; its disk is wiped.
  void retire();
  bool is_member() const { return id() != raft::NodeId{}; }
  raft::NodeId id() const { return peer::node_of(hello_.peer); }
  const wire::LinkHello& hello() const { return hello_; }

  bool is_running() const { return consensus_ != nullptr; }
  /// Both require `is_running`. Change the Consensus only within `process().sees`.
  SimHost& process() const { return *host_; }
  peer::Consensus& consensus() const { return *consensus_; }
  /// Whether the process is running and its log is open.
  bool up() const { return is_running() && host_->replica() != nullptr; }
  /// Requires `up`.
  peer::Replica& replica() const { return *host_->replica(); }
  bool leads() const { return is_elected() && replica().node().leads(); }
  /// Leads, perhaps without its no-op committed.
  bool is_elected() const;

  /// Requires `is_running`.
  void link_opened(std::uint64_t connection, const wire::LinkHello& other);
  void link_closed(std::uint64_t connection);
  void receive(PeerId from, std::uint64_t connection, wire::LinkMessage message);
  /// Proposes a user's command. Returns false unless this machine leads. `done` is dropped with the
  /// process.
  bool propose(
      Command command, peer::Consensus::Done done = [](const Result<Applied>&) {});

  /// The process is gone until `start`, which is tried again until it succeeds.
  void die(Death death);
  void start();
  void start_after(Micros delay);

  /// Flips a bit on the disk of a process that is down, and says what came of it: whether the disk
  /// must be given up. A recovery that finds wrong data is a violation.
  bool flip_bit();

  SimDisk& disk() { return disk_; }
  DiskSpeed& speed() { return speed_; }
  SimClock& clock() { return clock_; }

 private:
  struct Link {
    std::uint64_t connection = 0;
    wire::LinkHello hello;
  };

  peer::ReplicaOptions replica_options() const;
  SimHost::Callbacks host_callbacks();
  peer::Reach reach();
  Status open_consensus();
  void send(PeerId to, wire::LinkMessage message);
  Renewed with_planted_bug(Renewed grant) const;
  void end_process();
  void recover_power();

  World& world_;
  ConsensusChecker& checker_;
  const Setup& setup_;
  std::string name_;
  Told told_;
  Endpoint endpoint_;
  Prng dice_;
  SimClock clock_;
  SimDisk disk_;
  DiskSpeed speed_;
  wire::LinkHello hello_;
  raft::Configuration bootstrap_;
  bool has_log_ = false;
  Scheduler scheduler_;  ///< see Setup::uses_real_scheduler
  std::map<PeerId, Link> links_;
  std::shared_ptr<SimHost> host_;
  std::unique_ptr<peer::Consensus> consensus_;
  std::uint64_t starts_ = 0;  ///< tells a start that is due from one that was overtaken
};

}  // namespace gpl::sim
