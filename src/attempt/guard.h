#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "gpl/attempt/guard_runner.h"
#include "gpl/helper/request.h"
#include "gpl/posix/fd.h"

namespace gpl::attempt {

/// How long an attempt has between SIGTERM and SIGKILL when the guard's parent is gone.
constexpr std::int64_t orphan_grace_ms = 2000;
/// As the exit status of a command that did not start, since its mark could not be written.
constexpr int could_not_mark = 125;
/// In the same place: Launch::checks_folder or Launch::temp_folder has failed, or the attempt was
/// ended while the guard waited for a slow mount.
constexpr int unusable_folder = 124;
constexpr int no_temp_folder = 123;
constexpr int ended_before_start = 122;
/// Likewise: an entry of Launch::required_paths is not readable. The errno is that of the first.
constexpr int unreadable_path = 121;
/// Likewise: the working directory is not Launch::shared_directory.
constexpr int unshared_directory = 120;
/// Likewise: Launch::output_directory is not writable.
constexpr int unwritable_output = 119;
/// Likewise: Launch::project cannot be mounted.
constexpr int unmounted_project = 118;
/// Likewise: an entry of Launch::required_programs could not start.
constexpr int unusable_program = 117;

/// What the guard is told, one packet each.
struct GuardOrder {
  enum class Kind : std::int32_t {
    signal,
    end,
    start,
    warn,
    warn_below_first,
    renew,
    signal_batch
  };
  Kind kind = Kind::signal;
  std::uint32_t attempt = 0;  ///< its number: what comes too late is for none
  std::int32_t signal_number = 0;
  std::int32_t mark_bytes = 0;  ///< of a start: the mark comes first, then the command
  std::int64_t grace_ms = 0;
  std::int64_t until_ms = 0;   ///< of a start, by posix::boot_clock: later it is given back
  std::int64_t umask = -1;     ///< of a start; -1 keeps the guard's own
  ResourceLimits limits = {};  ///< of a start
  bool is_container = false;   ///< of a start
  bool checks_folder = false;  ///< of a start
  bool is_in_file = false;  ///< of a start: the command is in the last descriptor, not the packet
  std::int32_t cpus = 1;    ///< of a start
  std::uint64_t open_files = 0;  ///< of a start: the soft limit for jobs; 0: the guard's own
  LeaseEnd lease = {};           ///< of a start or a renewal
  SignalTarget target = {};      ///< of signal_batch
  ProjectMount::When mounts_project = {};  ///< of a start
};

/// What the guard tells, some in one packet; the fields of the other kinds are zero.
struct GuardReport {
  enum class Kind : std::int32_t {
    started,
    failed_to_start,
    first_process_ended,
    all_gone,
    returned,  ///< the next attempt: it has not begun
    limit_exceeded,
    lease_expired,
    requeue_requested,
    waiting,  ///< see AwaitsLeftovers
  };
  Kind kind = Kind::started;
  std::uint32_t attempt = 0;  ///< its number
  std::int32_t pid = 0;
  posix::SpawnFailure failure;
  std::uint32_t unreadable_paths = 0;  ///< see SpawnFailed
  std::uint32_t program_build = 0;     ///< see Started
  std::int32_t survivors = 0;
  bool ends = false;  ///< with this: it takes no other command
  bool has_project_mount = false;
  bool has_lost_work = false;  ///< see AllGone
  FirstProcessEnded ended;
  LimitExceeded exceeded;
  RequeueRequest requeue = RequeueRequest::none;
  std::array<char, 512> text = {};  ///< see AllGone and SpawnFailed; ends with a NUL byte
};
constexpr std::size_t most_reports_together = 8;
static_assert(std::is_trivially_copyable_v<GuardOrder>);
static_assert(std::is_trivially_copyable_v<GuardReport>);

/// The guard's life, in a process forked for it with all signals blocked. It starts the command in
/// a session of its own and stays until no process of the attempt is left: daemons too
/// (posix::adopt_orphans). One that `stays` then takes another command (`send_launch`), as soon as
/// this one is over if it is there by then. `link` is a packet socket to the parent; when the
/// parent's end closes, the attempt is ended, and the guard. Never returns.
[[noreturn]] void run_guard(Launch launch, posix::Fd link, bool stays);

/// The same for a process that the root helper has forked. Its first command comes through `link`.
/// With a `graft`, that is its only command, because its mount namespace gets no later mounts.
[[noreturn]] void run_isolated_guard(posix::Fd link, const std::optional<helper::Graft>& graft);

/// The same for a CallerGuard, with one command. That reads `input`, unless it is -1.
[[noreturn]] void run_callers_guard(posix::Fd link, int input);

/// Attempt `number` for a guard that stays, one at a time ahead; false when it is not there any
/// more, or this is more than a packet takes. run_guard's own is number 1.
bool send_launch(int link, std::uint32_t number, const Launch& launch, Moment until);

/// The reverse of `send_launch`. `body` is the packet after `order`.
Launch read_launch(const GuardOrder& order, std::string_view body, std::vector<int> descriptors);

/// Sends an order without a command. Does nothing if the guard is gone, or has long stopped
/// reading.
void send_order(int link, const GuardOrder& order);

}  // namespace gpl::attempt
