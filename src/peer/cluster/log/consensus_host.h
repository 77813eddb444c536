#pragma once

#include <functional>
#include <memory>
#include <string>

#include "gpl/posix/loop.h"
#include "peer/cluster/log/replica.h"

namespace gpl::peer {

/// The event loop, clock and storage of one Consensus. The simulator has its own implementation.
/// All calls are made on the loop, and no task runs within the call that schedules it.
class ConsensusHost {
 public:
  using Task = std::function<void()>;

  virtual ~ConsensusHost() = default;

  virtual const Clock& clock() const = 0;
  /// Both as in posix::Loop.
  virtual void post(Task task) = 0;
  virtual void at_end_of_turn(Task task) = 0;
  /// There is one timer, so this replaces the previous task.
  virtual void set_timer(Moment when, Task task) = 0;
  virtual void cancel_timer() = 0;

  /// Locks the log's directory for the lifetime of the result. Blocks.
  virtual Result<std::shared_ptr<store::Disk>> open_disk() = 0;
  /// The committer calls `after_event` after each completion. `disk` must outlive it.
  virtual std::unique_ptr<store::Committer> start_committer(store::Disk& disk,
                                                            Task after_event) = 0;

  // These let the simulator check the replica, even before the Consensus is ready.
  virtual void on_opened(Replica& /*replica*/) {}
  virtual void on_applied(const AppliedEntry& /*entry*/) {}
  virtual void on_restored() {}
  virtual void on_closing() {}
};

/// Returns the host of a real peer. An ephemeral log is never synced. `loop` must outlive the host.
std::unique_ptr<ConsensusHost> make_system_host(posix::Loop& loop, std::string directory,
                                                bool is_ephemeral);

}  // namespace gpl::peer
