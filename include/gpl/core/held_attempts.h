#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "gpl/core/attempt.h"
#include "gpl/core/id.h"
#include "gpl/core/job.h"
#include "gpl/core/time.h"

namespace gpl {

/// What a job in a slot waits for, besides the end of the one before it.
enum class StartGate : std::uint8_t {
  watermark = 0,
  none = 1,   ///< its caller would not survive the loss of this machine
  grant = 2,  ///< see HeldAttempts::grant
};

/// All that it takes to run an attempt. Its files are there.
struct AttemptOrder {
  Fence fence;
  JobId job;
  Allocation allocation;
  JobDescription description;
  std::uint32_t try_number = 1;   ///< at its task
  Added<AttemptId> slot = {};     ///< as in PlacedTasks
  /// The attempt is refused if its command could not start here, because other workers are left.
  Added<bool> may_decline = {};
  Added<std::string> tools_path = {};  ///< the directories that Requirement::tools adds to PATH
  Added<StartGate> gate = {};          ///< requires `slot`
  friend bool operator==(const AttemptOrder&, const AttemptOrder&) = default;
};

/// Requires silence + grace + kill_time < shortest_lease.
struct KeepingTimes {
  Duration silence = seconds(10);   ///< since the state was current, after which nothing begins
  Duration grace = seconds(10);     ///< between SIGTERM and SIGKILL
  Duration kill_time = seconds(5);  ///< after SIGKILL no process is left, or the kernel fails
  /// The grace period of a job without --grace. `grace` limits it when a lease expires.
  Duration default_grace = seconds(30);
  Duration extended_grace = seconds(300);  ///< at most, while such a job writes to its checkpoint

  /// For a job without --grace.
  Duration longest_grace(const JobDescription& job) const {
    return job.checkpoint ? extended_grace : default_grace;
  }
};

/// End the processes of an attempt: SIGTERM, after `grace` SIGKILL.
struct EndProcesses {
  Fence fence;
  Duration grace;
  friend bool operator==(const EndProcesses&, const EndProcesses&) = default;
};

/// What a keeper decides about its attempts by itself, also without a peer: whether they may begin,
/// when their leases are over, and as what they have ended. A state machine without input or
/// output.
///
/// Its peer says `current` after it has told all that the state then says. So nothing begins that a
/// leader may have given up, and what has a lease is gone before that leader counts it as over.
///
/// Tasks of an array begin only below the mark of their placing, which is on disk before it counts.
/// So it is known after a power failure, too, that from the mark on nothing has begun. Jobs that
/// were assigned ahead have a mark for their slot, which counts assignments instead of tasks.
class HeldAttempts {
 public:
  explicit HeldAttempts(KeepingTimes times);

  /// The state was current at `at`, by the machine's steady clock, and all that follows from it for
  /// the attempts here has been told. An earlier one than the last changes nothing.
  void current(Moment now, Moment at);
  /// Until when it may begin; nothing: not now. Attempts that were placed together begin one after
  /// the other, in order as far as they are here. `after` is the one that it is to follow.
  std::optional<Moment> may_begin(Moment now, const Fence& fence,
                                  const Fence* after = nullptr) const;
  /// Whether no other job of its slot comes before it or has begun.
  bool has_slot(const Fence& fence) const;
  /// The first job of each slot, among those that were assigned ahead.
  std::vector<Fence> firsts_in_slots() const;
  bool is_assigned_ahead(const Fence& fence) const;
  /// Whether a job waits behind it in its slot.
  bool has_successor(const Fence& fence) const;
  /// It may have processes from now on.
  void begins(const Fence& fence);

  /// The peer wants it run.
  void add(const Fence& fence, const JobDescription& job, AttemptId slot = {}, StartGate gate = {});
  /// Opens StartGate::grant, also for an attempt that is added later.
  void grant(const Fence& fence) { granted_.insert(fence); }
  /// Drops the grant of an attempt that the cluster no longer wants.
  void forget(const Fence& fence) { granted_.erase(fence); }
  /// Returns the next job in its slot, if that waits for a grant. Call it before `ended`.
  std::optional<Fence> successor_awaiting_grant(const Fence& fence) const;
  /// Takes back an `add` of an attempt that has not begun.
  void remove(const Fence& fence);
  /// It is an earlier keeper's, whose guard ends it.
  void inherit(const Fence& fence, const JobDescription& job, std::optional<Instant> started_at,
               AttemptId slot = {});
  void started(const Fence& fence, Instant at);
  /// Somebody wants it ended: that is how it will have ended. False: it is being ended already.
  bool end(const Fence& fence);
  /// When its processes must get SIGKILL unless its lease is renewed. Nothing if it has no lease.
  std::optional<Moment> kill_at(const Fence& fence) const;
  /// Those whose leases leave just the time to end them, each once.
  std::vector<EndProcesses> end_leases(Moment now);
  /// No process of it is left, or none ever was. The clocks are those of when this was seen: a
  /// keeper that slept through the end of a lease cannot tell when it happened, and says the worse.
  EndedAttempt ended(const Clocks& clocks, const Fence& fence, Outcome outcome);

  /// The marks to raise, each as the first attempt that may not start. An array's mark admits only
  /// the task whose turn it is. If it runs ahead, as a slot's always does, it admits twice as many
  /// attempts as have ended since the last sync.
  std::vector<Fence> next_marks() const;
  /// These are on disk, after a sync that lasted `sync_time`.
  void marked(const std::vector<Fence>& marks, Duration sync_time = {});
  /// Those whose turn it is, but for their mark.
  std::vector<Fence> awaiting_marks() const;

  /// When `end_leases` is due at the latest.
  std::optional<Moment> wake_at() const;

 private:
  enum class Ending { no, asked, lease_over };
  struct Held {
    std::optional<Duration> lease;
    std::optional<Instant> started_at;
    AttemptId slot;  ///< if it was assigned ahead
    bool needs_mark = false;
    bool needs_grant = false;
    bool begun = false;
    Ending ending = Ending::no;
    bool outlived = false;           ///< it was here when its lease was over
    bool is_lease_enforced = false;  ///< `end_leases` has returned it
    bool tolerates_loss = false;     ///< a loss repeats the task, or ends the whole job
  };

  /// Of a placing whose tasks need a mark.
  struct Row {
    TaskId mark;
    std::uint64_t ended = 0;  ///< since it was raised
    bool runs_ahead = false;
  };

  PlacingName slot_of(const Fence& fence) const;
  bool holds_any_of(const PlacingName& placing) const;
  bool is_at_mark(const Fence& fence, const Held& held) const;
  bool is_short_beside_sync(Duration run_time) const;
  bool awaits_grant(const Fence& fence) const;
  Row row_of(const PlacingName& placing) const;
  std::optional<Moment> over_at(const Held& held) const;
  bool is_over(Moment now, const Held& held) const;
  void note_outlived(Moment now);

  KeepingTimes times_;
  std::optional<Moment> current_;
  std::map<Fence, Held> held_;
  std::map<PlacingName, Row> rows_;
  std::deque<Duration> sync_times_;  ///< the latest
  std::set<Fence> granted_;
  std::map<PlacingName, std::set<Fence>> slots_;  ///< those that were assigned ahead; none is empty
};

}  // namespace gpl
