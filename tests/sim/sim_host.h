#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "peer/cluster/log/consensus_host.h"
#include "sim/consensus_checker.h"
#include "sim/sim_clock.h"
#include "sim/sim_committer.h"

namespace gpl::sim {

/// The event loop, clock and storage of one simulated process. It shows the process's replica to
/// the ConsensusChecker. Destroying it drops all pending tasks, and must not happen within one.
class SimHost final : public peer::ConsensusHost {
 public:
  struct Dependencies {
    World& world;
    ConsensusChecker& checker;
    SimDisk& disk;
    const DiskSpeed& speed;
    const SimClock& clock;
  };
  struct Callbacks {
    std::function<void(const peer::AppliedEntry&)> applied;
    Task restored;
    Task closed;  ///< the replica is gone
    Task after_turn;
  };

  SimHost(Dependencies deps, Callbacks callbacks, std::string name, Prng dice);
  ~SimHost() override { deps_.world.end_life(life_); }
  SimHost(const SimHost&) = delete;
  SimHost& operator=(const SimHost&) = delete;

  /// Unique among all processes of the world.
  std::size_t id() const { return life_.number; }
  /// Null while the log is closed.
  peer::Replica* replica() const { return replica_; }
  /// Whether an operation has failed since the disk was last opened.
  bool has_disk_failed() const { return deps_.disk.failures() != failures_at_open_; }

  /// Runs the task as a turn of the loop, or as part of the current turn. A paused process runs it
  /// when it wakes.
  void sees(Task task);
  /// Calls `f(peer::Replica&)` directly, to force a step that Consensus would not take now.
  /// Requires an open log and a process that is not paused.
  template <class F>
  auto event(const F& f) {
    auto result = f(*replica_);
    sees(after_event_);
    return result;
  }
  /// SIGSTOP and SIGCONT.
  void pause() { is_paused_ = true; }
  void wake();
  bool is_paused() const { return is_paused_; }
  /// Runs the task in the middle of the next disk operation. Requires an open log.
  void in_next_operation(Task task) { committer_->in_next_operation(std::move(task)); }

  const peer::Clock& clock() const override { return deps_.clock; }
  void post(Task task) override;
  void at_end_of_turn(Task task) override { end_of_turn_.push_back(std::move(task)); }
  void set_timer(Moment when, Task task) override;
  void cancel_timer() override { timer_task_ = nullptr; }
  Result<std::shared_ptr<store::Disk>> open_disk() override;
  std::unique_ptr<store::Committer> start_committer(store::Disk& disk, Task after_event) override;
  void on_opened(peer::Replica& opened) override;
  void on_applied(const peer::AppliedEntry& entry) override;
  void on_restored() override;
  void on_closing() override;

 private:
  void arm_timer();
  void fire_timer();

  Dependencies deps_;
  Callbacks callbacks_;
  std::string name_;
  Prng dice_;
  Life life_;
  Life committer_life_;
  SimCommitter* committer_ = nullptr;
  peer::Replica* replica_ = nullptr;
  Task after_event_;
  std::uint64_t failures_at_open_ = 0;
  bool is_in_turn_ = false;
  bool is_paused_ = false;
  std::deque<Task> end_of_turn_;
  std::vector<Task> backlog_;  ///< of a paused process
  Task timer_task_;
  Moment timer_due_;
  std::optional<Moment> armed_for_;  ///< the world's event, which stays if the timer is postponed
  std::uint64_t armings_ = 0;
  int repeated_ticks_ = 0;
};

}  // namespace gpl::sim
