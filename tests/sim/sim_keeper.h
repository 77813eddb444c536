#pragma once

// A keeper with the product's HeldAttempts in it, and the simulated processes that it starts and
// ends. It can be stopped and woken, killed and started anew, or go down with its machine.

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "gpl/core/held_attempts.h"
#include "sim/process_checker.h"
#include "sim/setup.h"
#include "sim/sim_clock.h"
#include "sim/world.h"

namespace gpl::sim {

/// The command of a server that never becomes ready if it starts before the faults stop.
inline constexpr const char* broken_server = "broken";

class SimKeeper {
 public:
  /// What it says to its peer, if that is there to hear it.
  struct Told {
    std::function<void(const Fence&, std::optional<Instant> started_at)> has;
    std::function<void(const EndedAttempt&)> ended;
    std::function<void(const std::string& life, const std::vector<Fence>& marks)> listed;
    std::function<void(const Fence&, bool is_ready)> probed = [](const Fence&, bool) {};
    std::function<void(const EndedAttempt&, const Fence& next)> asks_grant = [](const EndedAttempt&,
                                                                                const Fence&) {};
  };
  /// `peer`: who it is now.
  SimKeeper(World& world, ProcessChecker& checker, const Setup& setup, const SimClock& clock,
            std::string name, std::function<PeerId()> peer, Told told);

  bool up() const { return up_; }
  bool stopped() const { return stopped_; }
  void start();
  /// The keeper sees something: at once, when it wakes, or never.
  void sees(std::function<void()> what);

  // What its peer says: from within `sees`.
  void greet();  ///< it has connected, and is told all
  void begin(const AttemptOrder& order);
  void end(const Fence& fence);
  void end_waiting(const Fence& fence);
  void revoke(const Fence& fence);
  void grant(const Fence& fence);
  void forget(const Fence& fence) { kept_.erase(fence); }
  void current(Moment at);

  /// Sees each outcome that has come to the disk.
  std::function<void(const EndedAttempt&)> on_kept;

  struct End {
    Micros after = 0;
    Outcome outcome;
  };
  /// Decides how a process that starts now ends. If it returns nothing, the dice do.
  std::function<std::optional<End>(const AttemptOrder&)> end_of;

  // Faults.
  void stop();  ///< SIGSTOP: nothing is seen or done until it wakes; processes run on
  void wake();
  void kill();              ///< the guards end their attempts
  void lose_power();        ///< the machine: no process is left
  void signal_processes();  ///< an engine sends SIGTERM to all of them
  void lose_disk();
  /// Its peer goes on with another keeper, elsewhere: `nobody` has what runs here.
  void stay_behind(PeerId nobody);
  /// What the other has on disk. Requires that this one has not begun.
  void copy_disk_of(const SimKeeper& other);

 private:
  /// A process and the guard around it, or one that is just being started.
  struct Process {
    AttemptOrder order;
    std::optional<Instant> begun;
    bool is_ready = false;          ///< only for a replica
    bool term_sent = false;         ///< asked to end
    bool unkillable = false;        ///< for a while after the KILL
    std::optional<Micros> gone_by;  ///< once it is being killed
    std::uint64_t plan = 0;         ///< tells what is due next from what was overtaken
    std::uint64_t forked_by = 0;    ///< number of the keeper
  };

  Clocks clocks() const { return {clock_->now(), clock_->wall()}; }
  void arm_timer();
  void tick();
  void run_after(const Fence& fence, Micros delay);
  void run(const Fence& fence);
  void run_server(const Fence& fence);
  void probe_after(const Fence& fence, Micros delay, bool is_ready);
  void end_after(const Fence& fence, Micros delay, Outcome outcome);
  void process_gone(const Fence& fence, const Outcome& outcome);
  void terminate(const Fence& fence, Micros grace);
  Micros killed_within(Process& process, Micros delay) const;
  void keep(const Fence& fence, const Outcome& outcome);
  void raise_marks();
  void gone();
  ProcessKey key(const Fence& fence) const { return {peer_(), fence}; }

  World& world_;
  ProcessChecker& checker_;
  const Setup& setup_;
  const SimClock* clock_;
  std::optional<SimClock> own_clock_;  ///< when it has stayed behind
  std::string name_;
  std::function<PeerId()> peer_;
  Told told_;
  Prng dice_;
  std::optional<HeldAttempts> held_;
  Life life_;
  std::uint64_t keepers_ = 0;
  std::uint64_t boots_ = 0;
  bool up_ = false;
  bool stopped_ = false;
  std::vector<std::function<void()>> unseen_;  ///< while it is stopped
  std::set<Fence> being_kept_;                 ///< on their way to the disk
  std::map<Fence, EndedAttempt> kept_;         ///< on disk
  std::map<Fence, AttemptOrder> begun_;        ///< on disk: they have begun, and are not kept
  std::map<PlacingName, TaskId> marks_;        ///< on disk
  bool writes_marks_ = false;
  std::map<Fence, Process> processes_;
  std::uint64_t next_plan_ = 0;
  std::optional<Micros> tick_due_;
  std::uint64_t tick_number_ = 0;
};

/// What the machine of this number lends: one or two devices.
PeerOffer machine_offer(const std::string& name, std::size_t number);

}  // namespace gpl::sim
