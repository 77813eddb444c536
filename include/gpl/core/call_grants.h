#pragma once

#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "gpl/core/cluster_state.h"
#include "gpl/core/command.h"
#include "gpl/core/held_attempts.h"

/// Short function calls wait in a slot by default, without being exposed to the loss of their
/// worker. See docs/internals/leases.md.
namespace gpl {

/// A call that holds its slot for this long is not short, so the ones behind it are returned.
inline constexpr Duration max_call_in_slot = milliseconds(500);
/// After a reboot, a worker gives home peers up to this long to reach it, and to recall and report
/// its calls.
inline constexpr Duration recall_grace = seconds(120);

/// Whether the job may be assigned ahead although none of its options allows that.
bool is_ahead_by_default(const JobDescription& job);
/// What the job waits for in a slot of `worker`.
StartGate start_gate_of(const JobRecord& job, PeerId worker);
/// Whether the job was assigned ahead by default, and is not known to have had its turn.
bool is_queued_call(const JobRecord& job, const PlacedTasks& placed);
bool is_queued_call(const ClusterState& state, const JobRecord& job);

/// A home peer's record of the calls that it has allowed to start. It exists only in memory, so
/// each process decides only about the assignments that no earlier one can have seen.
class CallGrants {
 public:
  explicit CallGrants(PeerId self) : self_(self) {}

  /// Call it after each applied command. `is_current`: as in Worker, before that command.
  void applied(Moment now, const ClusterState& state, const Applied& result, bool is_current);
  /// The state was loaded or replaced as a whole.
  void restored(Moment now, const ClusterState& state);
  /// Returns whether `next` may start. `ended` ran before it in its slot, and left no files.
  /// `store_output` is called first, and its failure refuses the grant.
  bool grant(const Clocks& clocks, const ClusterState& state, const EndedAttempt& ended,
             const Fence& next, const std::function<bool()>& store_output);
  /// Returns the commands of one log entry, which recall or report the calls that are overdue.
  /// Repeat the call while `is_waiting`. `is_durable` refers to the output that `grant` stored.
  std::vector<Command> settle(const Clocks& clocks, const ClusterState& state,
                              const std::function<bool(const Fence&)>& is_durable);
  bool is_waiting() const { return !calls_.empty(); }

 private:
  enum class Decision : std::uint8_t { open, granted, recalled };
  struct Call {
    Moment due;
    Decision decision = Decision::open;
    std::optional<EndedAttempt> ended = {};
  };

  void add(Moment now, const ClusterState& state, const std::vector<AttemptId>& assignments);
  bool skips_a_call(const ClusterState& state, const PlacedTasks& ended,
                    const PlacedTasks& next) const;

  PeerId self_;
  bool was_current_ = false;
  PlacingName latest_;  ///< of all assignments, because a reopened log is applied again
  std::map<PlacingName, Call> calls_;
};

}  // namespace gpl
