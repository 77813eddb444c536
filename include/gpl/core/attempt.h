#pragma once

#include <algorithm>
#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "gpl/core/added.h"
#include "gpl/core/confinement.h"
#include "gpl/core/device_visibility.h"
#include "gpl/core/id.h"
#include "gpl/core/result.h"
#include "gpl/core/time.h"

namespace gpl {

/// The command ended by itself.
struct Exited {
  int code = 0;  ///< 0 to 255
  /// The withheld path that stopped it, in the relative form. Another try would end the same way.
  Added<std::string> withheld = {};
  friend bool operator==(const Exited&, const Exited&) = default;
};
/// A signal ended the command: told apart from an exit with 128+N.
struct Signalled {
  int signal = 0;
  bool core_dumped = false;
  Added<std::optional<LimitExceeded>> exceeded = {};  ///< the reason for a SIGKILL
  friend bool operator==(const Signalled&, const Signalled&) = default;
};
/// Why a machine needs its resources back. See eviction.h.
enum class EvictionCause : std::uint8_t { none = 0, drain = 1, maintenance = 2 };
/// Its time limit, its GPU idle limit, its stall limit or an eviction ended it.
struct TimedOut {
  int signal = 0;  ///< that ended it; 0: it ended by itself when told to, or is not known
  Added<Duration> gpu_idle_limit = {};  ///< set if that limit ended it
  Added<EvictionCause> eviction = {};
  Added<Duration> stall_limit = {};  ///< set if that limit ended it

  bool is_time_limit() const { return *this == TimedOut{signal}; }
  friend bool operator==(const TimedOut&, const TimedOut&) = default;
};
enum class RequeueRequest : std::uint8_t { none = 0, requeue = 1, requeue_and_hold = 2 };
/// A person ended it.
struct Cancelled {
  int signal = 0;  ///< that ended it; 0: it ended by itself when told to, or never ran
  /// The attempt's own request. It is never part of a task's final outcome.
  Added<RequeueRequest> requeue = {};
  /// The owner removed this point from a grid, or its `:each` counterpart. Only the state sets it.
  Added<bool> is_pruned = {};
  friend bool operator==(const Cancelled&, const Cancelled&) = default;
};
/// The command never ran.
struct FailedToStart {
  int errno_value = 0;  ///< the system's reason, 0 when it was not the system's
  int exit = 125;       ///< 126 not executable, 127 not found, 125 gpl itself could not
  std::string message;  ///< for a person
  /// The worker lacks the job's locked environment. The task waits for a build, and has not failed.
  Added<bool> needs_build = {};
  /// The worker lacks a program that the task needs. Another worker may have it.
  Added<bool> lacks_program = {};
  /// With `needs_build`: the worker hides its cards, so the build takes one of the task's.
  Added<bool> lends_gpu = {};
  friend bool operator==(const FailedToStart&, const FailedToStart&) = default;
};
/// What became of the command is not known.
struct Lost {
  std::string why;  ///< for a person
  /// None of its processes is left, so the task may run again. Set only for OnLoss::restart.
  Added<bool> is_gone = {};
  friend bool operator==(const Lost&, const Lost&) = default;
};
/// How a job ended.
using Outcome = std::variant<Exited, Signalled, TimedOut, Cancelled, FailedToStart, Lost>;

/// `exited`, `signalled`, `timed out`, `cancelled`, `failed to start`, `lost`.
std::string_view name_of(const Outcome& outcome);
/// What it is when a person ended it: Cancelled, by the signal that the outcome tells of.
Cancelled cancelled_by(const Outcome& outcome);
inline bool is_pruned(const Outcome& outcome) {
  const auto* stopped = std::get_if<Cancelled>(&outcome);
  return stopped != nullptr && *stopped->is_pruned;
}
inline RequeueRequest requeue_request_of(const Outcome& outcome) {
  const auto* stopped = std::get_if<Cancelled>(&outcome);
  return stopped != nullptr ? *stopped->requeue : RequeueRequest::none;
}
inline bool lacks_program(const Outcome& outcome) {
  const auto* failed = std::get_if<FailedToStart>(&outcome);
  return failed != nullptr && *failed->lacks_program;
}
inline bool requests_requeue(const Outcome& outcome) {
  return requeue_request_of(outcome) != RequeueRequest::none;
}
/// Whether a command that ended so was begun: then there is output of it, even if none.
bool has_begun(const Outcome& outcome);
/// Code::invalid for one that no process can have: an exit code over 255, say.
Status validate(const Outcome& outcome);

/// What `gpl run` exits with: the command's own code; 128+N of a signal; 124 time limit; 125 to 127
/// as `FailedToStart` says; 125 lost; 130 cancelled (the habits of timeout(1) and docker run).
int exit_status(const Outcome& outcome);

// Leases: what lets a leader start a task elsewhere although it cannot reach the peer that ran it.
//
// A peer asks its leader again and again how far the log is. All that was decided before a question
// was asked is known to it once it has applied what the answer names: then, by its own clock, its
// state was current at that moment. An attempt with OnLoss::retry and a lease of d has no process
// left at d after the last such moment. The leader counts d, lengthened by what clocks may differ
// in rate, from a later one (when it answered), so that what it calls over is over. Leases are not
// in the log: they cost no sync.

/// What the clocks of two machines count of one stretch of time differs by at most one part in so
/// many. (A quartz clock is off by 1 in 10,000 at worst, and may be slewed by 1 in 2,000.)
inline constexpr std::int64_t clock_rate_parts = 100;

/// No lease is shorter: there must be time for silence to be noticed, and for an attempt to end.
inline constexpr Duration shortest_lease = seconds(30);

/// The lease of an attempt whose job asks for this one.
constexpr Duration effective_lease(Duration asked) {
  return asked < shortest_lease ? shortest_lease : asked;
}

/// At least what another machine's clock counts while this one's counts `d`; with what is lost by
/// counting in whole milliseconds. Requires d >= 0.
constexpr Duration across_clocks(Duration d) {
  return milliseconds(d.count_ms + (d.count_ms + clock_rate_parts - 1) / clock_rate_parts + 2);
}

/// How much of a job's StopOptions applies when the cluster ends an attempt.
enum class StopKind : std::uint8_t {
  prompt = 0,        ///< SIGTERM, and at most KeepingTimes::grace
  with_grace = 1,    ///< SIGTERM, and the job's grace period
  with_warning = 2,  ///< the job's warning signal comes before that
};

/// What a machine's clocks say as an event comes in.
struct Clocks {
  Moment now;  ///< the steady one
  Instant at;  ///< the time of day
};

/// A device, a slice of one, or a part of its memory, that an attempt has to itself.
struct DeviceClaim {
  DeviceChoice device;
  std::optional<std::uint64_t> shared_memory_bytes;  ///< nothing: all of it
  friend bool operator==(const DeviceClaim&, const DeviceClaim&) = default;
};

/// What an attempt has of its peer, from its placement to its end.
struct Allocation {
  int cpus = 0;
  std::uint64_t memory_bytes = 0;
  std::vector<DeviceClaim> devices;
  std::string environment;  ///< root of the Python environment chosen; "": none
  /// The host memory that its --gpu-memory takes on a card with unified memory.
  Added<std::uint64_t> unified_bytes = {};
  /// The peer has refused the job before, and no other peer could run it. A new refusal is final.
  Added<bool> is_last_resort = {};
  /// A nested call that runs on the CPUs of callers, so the peer's load may exceed its offer.
  Added<bool> borrows_cpus = {};

  std::uint64_t host_bytes() const {
    return memory_bytes + std::min(*unified_bytes, ~memory_bytes);  // saturates
  }
  friend bool operator==(const Allocation&, const Allocation&) = default;
};

/// Names what was placed together. The epoch grows when a cluster is taken over by `gpl peers
/// recover`: what the old one still says is told apart by it.
struct PlacingName {
  std::uint64_t epoch = 0;
  AttemptId attempt;
  friend auto operator<=>(const PlacingName&, const PlacingName&) = default;
};

/// Names an attempt in every message about it: a task, and the placing that it was tried with.
struct Fence {
  std::uint64_t epoch = 0;
  AttemptId attempt;
  TaskId task = {};

  PlacingName placing() const { return {epoch, attempt}; }
  friend auto operator<=>(const Fence&, const Fence&) = default;
};

/// How an attempt ended; its keeper has it on disk until the cluster has taken it.
struct EndedAttempt {
  Fence fence;
  std::optional<Instant> started_at;  ///< nothing: it never ran
  Outcome outcome;
  Instant at;
  /// It may have run after its lease was over: the keeper was stopped, or the kernel could not
  /// kill.
  bool outlived_lease = false;
  Added<std::uint32_t> program_build = {};  ///< of an array's task: see probe::ProgramCheck
  friend bool operator==(const EndedAttempt&, const EndedAttempt&) = default;
};

/// The condition of a service's replica, as its worker reports it.
enum class Readiness : std::uint8_t {
  unready = 0,
  ready = 1,
  unused = 2,  ///< ready, and without a connection for the service's --idle time
};

/// How close an attempt is to being stopped for its idle GPUs. See gpu_idle.h.
struct GpuIdleness {
  enum class Stage : std::uint8_t {
    active = 0,    ///< within its limit, or its load is unknown
    idle = 1,      ///< all of its GPUs have been idle for `limit`
    warned = 2,    ///< also, `waiter` needs them
    stopping = 3,  ///< final
  };
  Stage stage = Stage::active;
  Duration limit = {};
  JobId waiter = {};
  friend bool operator==(const GpuIdleness&, const GpuIdleness&) = default;
};

/// What an attempt left on its worker. It was durable there before the end was reported.
struct TaskResults {
  bool has_output = false;          ///< standard output or standard error
  bool has_files = false;           ///< output files
  bool has_declared_files = false;  ///< output files that `--out` names
  Added<PeerId> holder = {};        ///< the permanent peer to which an ephemeral worker handed them
  /// The output files have at least `bytes_of_size_class`. It is coarse, so that tasks share rows.
  Added<std::uint8_t> size_class = {};
  friend bool operator==(const TaskResults&, const TaskResults&) = default;
};

inline constexpr std::uint8_t max_size_class = 5;
/// 0, 4 MiB, 64 MiB, 1 GiB, and so on.
constexpr std::uint64_t bytes_of_size_class(std::uint8_t size_class) {
  return size_class == 0 || size_class > max_size_class
             ? 0
             : std::uint64_t{1} << (18U + 4U * size_class);
}

/// Tasks of a placing that ended alike.
struct TasksEnd {
  TaskRange tasks;
  Outcome outcome;
  /// It ran on after its lease was over: the keeper was stopped, or the kernel could not kill.
  /// Recorded as an overlap when another attempt at the task, placed before this was told, has run
  /// or turns out to have; the last 4096 that were given up are remembered for that.
  bool outlived_lease = false;
  /// Whether they never began, for a reason that lies in the peer.
  enum class Refusal : std::uint8_t {
    none = 0,
    cannot = 1,   ///< it cannot begin them: another one may
    not_now = 2,  ///< its disk is full, or what they need is taken by others than gpl
    /// Those before them take long, their job is held, or the peer takes no more: any peer may.
    given_back = 3,
  };
  Refusal refusal = Refusal::none;
  bool began = false;                       ///< needed only where the outcome does not tell
  Added<TaskResults> results = {};          ///< unless JobRules::has_no_rows
  Added<std::uint32_t> program_build = {};  ///< as in EndedAttempt
  friend bool operator==(const TasksEnd&, const TasksEnd&) = default;
};
/// An attempt that was given up with its outcome unknown: what it still says is refused. Kept for a
/// while, so that a keeper's report that it ran on after all finds its task.
struct FencedAttempt {
  Fence fence;
  JobId job;
  bool superseded = false;  ///< another attempt at the task has run since
  /// It ran on after its lease, and it was known to have ended before this placing was made, but
  /// not before those between the two. 0: nothing is known of that.
  AttemptId ended_before;
  friend bool operator==(const FencedAttempt&, const FencedAttempt&) = default;
};

}  // namespace gpl
