#pragma once

// A machine's own work: the product's Worker in the process with its Consensus, and the
// keeper beside it. The process dies with its replica, the keeper on its own.

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "gpl/core/call_grants.h"
#include "gpl/core/ephemeral_life.h"
#include "gpl/core/worker.h"
#include "gpl/wire/link_message.h"
#include "peer/cluster/log/proposals.h"
#include "sim/machine.h"
#include "sim/sim_cards.h"
#include "sim/sim_keeper.h"
#include "sim/world.h"

namespace gpl::sim {

class SimWorker {
 public:
  SimWorker(World& world, ProcessChecker& checker, const Setup& setup, Machine& machine,
            std::size_t number);

  Machine& machine() { return machine_; }
  SimKeeper& keeper() { return *keeper_; }
  SimCards& cards() { return cards_; }
  /// Of the member that the machine is, or was last.
  PeerId peer() const { return peer_; }
  bool gone() const { return gone_; }

  // Events of the machine's process.
  void after_event();
  void applied(const peer::AppliedEntry& entry);
  void restored();
  void down();
  void renewed(Renewed grant);
  void leader_changed();

  /// The machine has lost power, and is about to start again; or its disk, and is a new member.
  void lost_power();
  void joined();
  /// Starts the keeper after a while, unless it runs.
  void start_keeper_after(Micros delay);
  /// The state folder was copied to another machine, on which this peer begins anew: as itself only
  /// where a bug is planted.
  void move_to_copy(bool begins_as_itself);
  /// Asks the other peers to take over the data of this member.
  void announce_leaving();
  /// Ends the jobs of this member, and runs no more until the machine joins again.
  void stop_working();
  /// The machine never comes back.
  void leave() { gone_ = true; }

  /// The machine's next process is an ephemeral worker. When it ends, its jobs end too.
  void become_ephemeral(const EphemeralOptions& options);
  void signal(bool hits_jobs);
  EphemeralLife::Phase phase() const { return phase_; }
  /// Changes whenever the peer's process ends.
  std::uint64_t process() const { return process_; }
  /// Returns false if the peer is down. `done` is dropped with the process.
  bool propose(std::vector<Command> commands, peer::Proposals::Done done);

  /// Carries a message over the network to the worker with this ID, if there is one.
  std::function<void(PeerId, std::function<void(SimWorker&)>)> send;

 private:
  /// What lives as long as the machine's process.
  struct Peer {
    Worker worker;
    CallGrants grants;
    bool settles = false;
    std::set<Fence> preparing = {};     ///< their files are being brought
    std::set<Fence> with_traffic = {};  ///< replicas for which connections are simulated
    bool looks = false;
    DeviceWatch watch = {};
  };

  PeerId self() const { return PeerId{machine_.id().value}; }
  Moment now() const { return machine_.clock().now(); }
  SimKeeper::Told keeper_told();
  std::unique_ptr<SimKeeper> make_keeper();
  void begin();
  PeerOffer offer() const;
  void sample_cards_later();
  void step_life();
  void connect();
  void look_soon();
  void look();
  void perform(WorkerOutput output);
  void prepare(AttemptOrder order);
  void ask_grant(const EndedAttempt& ended, const Fence& next);
  void settle_later();
  /// Runs it within the current process, unless that ends first.
  void in_process(std::function<void()> what);
  void take_probe(const Fence& fence, bool is_ready);
  void set_in_use_later(const Fence& fence, bool is_in_use);
  void take_end(const EndedAttempt& ended);
  void copy_results(const JobRecord& job);
  void record_later(command::Copied copied);
  void report_for_another(const Fence& fence);
  void arm_timer();
  /// Over the socket: in order, or never when either end is gone by then.
  void to_keeper(std::function<void(SimKeeper&)> what);
  void from_keeper(std::function<void(Worker&)> what);

  World& world_;
  ProcessChecker& checker_;
  const Setup& setup_;
  Machine& machine_;
  std::string name_;
  std::size_t number_;
  Prng dice_;
  Prng results_dice_;
  Prng card_dice_;
  SimCards cards_;
  /// Before `keeper_`, whose name counts them.
  std::vector<std::unique_ptr<SimKeeper>> left_behind_;
  std::unique_ptr<SimKeeper> keeper_;
  PeerId peer_;
  std::optional<PeerId> leaving_;
  PeerId stopped_;
  bool gone_ = false;
  std::optional<EphemeralOptions> ephemeral_;
  std::optional<EphemeralLife> life_;
  EphemeralLife::Phase phase_ = EphemeralLife::Phase::serving;
  std::optional<Peer> own_;
  std::uint64_t connection_ = 0;  ///< another one after either end was gone
  std::uint64_t process_ = 0;     ///< changes whenever the peer's process ends
  bool connected_ = false;
  std::uint64_t keeper_starts_ = 0;
  std::optional<Micros> tick_due_;
  std::uint64_t tick_number_ = 0;
  /// A paused peer handles its events in any order, but the real socket never reorders probes.
  std::map<Fence, bool> last_probes_;
  // For PlantedBug::other_placing.
  std::map<Fence, EndedAttempt> ends_;
  std::map<Fence, JobId> jobs_;
};

std::string describe(const Command& command);

}  // namespace gpl::sim
