#pragma once

// Counts the processes that really run, over all machines: of a task never two at once, on a device
// never two. There are two exceptions: a keeper that was stopped, and a process that the kernel
// cannot kill. Then two may run, and it must be reported in the end. A replica without a lease
// may also run beside its replacement, but never on the same device.

#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "gpl/core/attempt.h"
#include "gpl/core/cluster_state.h"
#include "gpl/core/held_attempts.h"
#include "sim/world.h"

namespace gpl::sim {

/// A process of an attempt.
struct ProcessKey {
  PeerId peer;
  Fence fence;
  friend auto operator<=>(const ProcessKey&, const ProcessKey&) = default;
};

class ProcessChecker {
 public:
  explicit ProcessChecker(World& world) : world_(world) {}

  void began(const ProcessKey& process, const AttemptOrder& order);
  void ended(const ProcessKey& process, const Outcome& outcome = Lost{});
  /// The log says that the attempt has exited so.
  void told_exit(const Fence& fence, int code);
  /// Its keeper was stopped, or it cannot be killed: it may run beside another.
  void excuse(const ProcessKey& process);
  /// The log says that the lease is over: the tasks may start elsewhere at once.
  void lease_over(const PlacingName& placing);
  /// The log says that the replica serves until its replacement is ready, which may be beside it.
  void outgoing(const PlacingName& placing) { outgoing_.insert(placing); }
  /// The peer goes on elsewhere, and what it ran here is nobody's: no overlap of it is reported.
  void left_behind(PeerId peer, PeerId nobody);
  /// Whoever could tell of it is gone: an overlap of this process need not be reported.
  void silence(PeerId peer);
  /// It is no member ever again, and tells nothing of what still runs there, or will overlap.
  void retired(PeerId peer);

  /// It was told to end, and whoever wants its device waits for the lock that its guard has.
  void ending(const ProcessKey& process);
  /// From now on, a task may start again only after a failure, an interruption, or as its loss
  /// policy allows.
  void forbid_repeats() { forbids_repeats_ = true; }
  /// The peer cannot tell whether a signal ended the processes that were gone a moment before it.
  void signalled(PeerId peer);
  /// Whether a process that is ending, or excused, still has one of the devices.
  bool locked(PeerId peer, const Allocation& allocation) const;
  bool is_call(const Fence& attempt) const { return calls_.contains(attempt); }
  /// The task's process of the latest assignment, or null if it never had one.
  const ProcessKey* last_run(JobId job, TaskId task) const;
  /// An overlap that there was and that is not in the state: the process that ran on, or its
  /// keeper, has still to tell.
  std::optional<std::string> unreported(const ClusterState& state) const;
  /// Describes a process on a known peer that has no assignment, or the reverse.
  std::optional<std::string> find_mismatch(const ClusterState& state) const;

 private:
  struct Process {
    JobId job;
    TaskId task;
    Allocation allocation;
    AttemptId slot;
    bool is_replaceable = false;  ///< a replica without a lease
    bool excused = false;
    bool ending = false;
  };
  struct Overlap {
    ProcessKey excused;
    JobId job;
    TaskId task;
  };

  void check_repeat(const ProcessKey& last, const AttemptOrder& order);
  void beside(const ProcessKey& key, const Process& process, const ProcessKey& other_key,
              const Process& other);

  World& world_;
  std::set<PlacingName> outgoing_;
  std::map<ProcessKey, Process> running_;
  std::set<Fence> begun_;       ///< ever
  std::map<Fence, int> exits_;  ///< codes
  std::map<std::pair<JobId, TaskId>, ProcessKey> last_runs_;
  bool forbids_repeats_ = false;
  std::set<Fence> interrupted_;
  std::set<Fence> calls_;
  std::map<ProcessKey, std::pair<Micros, Outcome>> ends_;
  std::vector<Overlap> overlaps_;
  std::set<PeerId> nobodies_;
  std::map<PeerId, PeerId> former_ids_;  ///< of the keepers that were left behind
};

}  // namespace gpl::sim
