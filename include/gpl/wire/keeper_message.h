#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "gpl/core/attempt.h"
#include "gpl/core/held_attempts.h"
#include "gpl/core/job.h"
#include "gpl/core/one_of.h"
#include "gpl/core/peer_view.h"
#include "gpl/wire/service_message.h"

/// What a peer and its keeper say to each other over the keeper's Unix socket, one message a frame.
/// The keeper outlives the peer, and may be of another version: both begin with a hello. Start,
/// Staged, OfferChanged and Recover go only to a keeper of the same version. All others are
/// frozen: tests/attempt/frozen_messages_test.cc pins their bytes.
namespace gpl::wire {

/// How a command beside a task's own reads what its asker sends.
struct ExecReading {
  std::optional<TerminalSize> terminal;  ///< as JobSpec::terminal
  std::string terminal_type;             ///< its TERM
  friend bool operator==(const ExecReading&, const ExecReading&) = default;
};

/// The protocol of the frozen messages.
inline constexpr std::uint32_t keeper_protocol = 12;

/// The first message of either side.
struct KeeperHello {
  static constexpr std::size_t may_grow_beyond = 4;
  std::uint32_t oldest_protocol = keeper_protocol;
  std::uint32_t newest_protocol = keeper_protocol;
  std::string version = {};   ///< of gpl
  std::string instance = {};  ///< of the keeper: boot id, pid namespace, a number; "" of a peer
  bool is_compatible() const {
    return oldest_protocol <= keeper_protocol && keeper_protocol <= newest_protocol;
  }
  friend bool operator==(const KeeperHello&, const KeeperHello&) = default;
};

enum class OutputStream : std::uint8_t { out = 0, err = 1 };

/// A secret of a job: goes into its environment, and nowhere on disk.
struct Secret {
  std::string name;
  std::string value;
  friend bool operator==(const Secret&, const Secret&) = default;
};

namespace to_keeper {

/// Run this attempt. The keeper asks for its files, if it has any. One that is known is passed
/// over.
struct Start {
  AttemptOrder order;
  std::vector<Secret> secrets;
  bool followed = false;    ///< as in Follow, from the start
  std::string remark = {};  ///< for its submitter: what its stderr begins with
  Submitter submitter = {};
  std::vector<TaskId> others = {};  ///< tasks of its placing that are started in the same way
  Added<ResourceLimits> limits = {};
  Added<Boxed<Isolation>> isolation = {};  ///< unset: it runs as the keeper's account
  friend bool operator==(const Start&, const Start&) = default;
};
/// The answer to NeedsFiles: they are in AttemptFolder::staged_path_of, or why they cannot be had.
struct Staged {
  Fence attempt;
  std::string why_not;
  bool can_be_shared = false;  ///< with attempts that come later: they are few and small
  std::string lower =
      {};  ///< instead: a folder with them that is not to be written to, for an overlay
  std::int32_t errno_value = 0;    ///< with `why_not`, as of FailedToStart
  Added<ContentId> tree = {};      ///< of the files; "": that of the launch spec
  Added<std::string> remark = {};  ///< for the attempt's standard error
  /// The staged directory is an upper layer, with the differences between `lower` and `tree`.
  Added<bool> has_upper = {};
  friend bool operator==(const Staged&, const Staged&) = default;
};
/// An attempt that has ended: what it made was taken out of `work`, and the rest is as it was.
struct TakeCopy {
  Fence attempt;
  ContentId tree;
  friend bool operator==(const TakeCopy&, const TakeCopy&) = default;
};
/// End it: SIGTERM, after a while SIGKILL. What has not begun never will.
struct End {
  Fence attempt;
  bool only_waiting = false;  ///< not if it has begun, or may at any moment
  Added<StopKind> kind = {};
  /// If set, an unknown attempt is recorded as a cancelled one of this job, and so can never start.
  Added<JobId> revokes = {};
  Added<bool> kills = {};  ///< SIGKILL at once. A keeper that does not know this follows `kind`
  Added<bool> is_stalled = {};  ///< log its stacks, and end it as TimedOut by its stall limit
  friend bool operator==(const End&, const End&) = default;
};
/// The cluster has its outcome, or does not want it: it need not be told again.
struct Forget {
  Fence attempt;
  friend bool operator==(const Forget&, const Forget&) = default;
};
/// HeldAttempts::current.
struct Current {
  Moment at;
  friend bool operator==(const Current&, const Current&) = default;
};
/// What this machine lends: a job's devices are chosen anew among these if its own are taken.
struct OfferChanged {
  PeerOffer offer;
  /// The variables that the worker passes on to every job.
  Added<std::vector<EnvironmentVariable>> job_variables = {};
  friend bool operator==(const OfferChanged&, const OfferChanged&) = default;
};
/// Tell how its output grows (Grew), at once and from now on; or no more.
struct Watch {
  Fence attempt;
  bool on = true;
  friend bool operator==(const Watch&, const Watch&) = default;
};
/// Somebody follows the output, and has these many bytes of each stream: of the rest none may be
/// dropped, so at the cap the job waits. `on` false: nobody does any more, head and tail are kept.
struct Follow {
  Fence attempt;
  bool on = true;
  std::uint64_t out_bytes = 0;
  std::uint64_t err_bytes = 0;
  friend bool operator==(const Follow&, const Follow&) = default;
};
/// To the process group of the attempt's first process.
struct Signal {
  Fence attempt;
  std::int32_t number = 0;
  Added<SignalTarget> target = {};
  friend bool operator==(const Signal&, const Signal&) = default;
};
/// For a job with pass_stdin; in order, from offset 0 on. Answered with InputTaken. What is at an
/// offset that was taken before is passed over.
struct Input {
  Fence attempt;
  std::uint64_t offset = 0;
  std::string data;
  bool end = false;
  std::optional<std::uint64_t> exec = {};  ///< for that command, and not for the attempt's own
  friend bool operator==(const Input&, const Input&) = default;
};
/// A command within a running attempt: its environment, working folder and devices, below its
/// guard's parent; ended with the attempt. Answered with ExecGrew and ExecEnded. `exec` is a number
/// that the peer has not used with this keeper connection before.
struct Exec {
  Fence attempt;
  std::uint64_t exec = 0;
  std::vector<std::string> command;
  std::optional<ExecReading> reading = {};
  friend bool operator==(const Exec&, const Exec&) = default;
};
struct ExecSignal {
  std::uint64_t exec = 0;
  std::int32_t number = 0;  ///< 0: nobody wants it any more; it is ended, and told of no more
  friend bool operator==(const ExecSignal&, const ExecSignal&) = default;
};
/// So many bytes of what the command wrote have been taken: at most `exec_window_bytes` are on
/// their way.
struct ExecTaken {
  std::uint64_t exec = 0;
  std::uint64_t bytes = 0;
  friend bool operator==(const ExecTaken&, const ExecTaken&) = default;
};
inline constexpr std::uint64_t exec_window_bytes = std::uint64_t{4} * 1024 * 1024;
/// Its results have been settled: the keeper removes the attempt's folder.
struct Discard {
  Fence attempt;
  friend bool operator==(const Discard&, const Discard&) = default;
};
/// Its time limit is another one now, counted from its beginning.
struct Limit {
  Fence attempt;
  std::optional<Duration> time;

  friend bool operator==(const Limit&, const Limit&) = default;
};

/// End, once no attempt is live.
struct Retire {
  friend bool operator==(const Retire&, const Retire&) = default;
};

/// The machine is shutting down. End every running attempt as lost, after its grace period, start
/// no other, and exit once this peer has disconnected.
struct ShutDown {
  friend bool operator==(const ShutDown&, const ShutDown&) = default;
};

/// Requests the listening socket that a process of the attempt has on a port. Answered with
/// ListenerFound.
struct FindListener {
  Fence attempt;
  std::uint16_t port = 0;  ///< 0: the port that gpl gave the attempt
  friend bool operator==(const FindListener&, const FindListener&) = default;
};
/// Adds a line of gpl's own to the standard error of a running attempt.
struct Warn {
  Fence attempt;
  std::string text;
  friend bool operator==(const Warn&, const Warn&) = default;
};
/// The peer has stored these attempts' records durably, so the journal no longer needs them.
struct DropRecords {
  std::vector<Fence> attempts;
  bool erases = false;  ///< rewrite the journal now, without dropped and discarded output
  friend bool operator==(const DropRecords&, const DropRecords&) = default;
};
/// HeldAttempts::grant.
struct Grant {
  Fence attempt;
  bool is_refused = false;  ///< it needs its slot in the log, so earlier outcomes are synced now
  friend bool operator==(const Grant&, const Grant&) = default;
};
/// Takes over what other keepers have left on disk. The response is a hello and a new listing, as
/// after a new connection, but commands of Exec continue.
struct Recover {
  std::vector<std::uint32_t> generations;  ///< whose keepers have exited
  std::vector<Fence> foreign;              ///< the attempts of the keepers that still run
  friend bool operator==(const Recover&, const Recover&) = default;
};

}  // namespace to_keeper

namespace from_keeper {

/// All attempts there are have been told since the peer connected.
struct Listed {
  std::vector<Fence> marks = {};  ///< of placings: no task from there on has begun
  friend bool operator==(const Listed&, const Listed&) = default;
};
/// So much of each stream is in the attempt's files. After `ended` they grow no more: told with
/// every Ended, watched or not.
struct Grew {
  Fence attempt;
  std::uint64_t out_bytes = 0;
  std::uint64_t err_bytes = 0;
  bool ended = false;  ///< its exit is on disk
  friend bool operator==(const Grew&, const Grew&) = default;
};
/// So many bytes of input have been handed to the job; a job that has closed it takes all.
struct InputTaken {
  Fence attempt;
  std::uint64_t offset = 0;
  std::optional<std::uint64_t> exec = {};  ///< as in Input
  friend bool operator==(const InputTaken&, const InputTaken&) = default;
};
/// The kernel's account of an attempt's first process and of the descendants that it waited for.
struct FinalUsage {
  std::uint64_t cpu_ms = 0;
  std::uint64_t max_resident_bytes = 0;  ///< of the largest process, including mapped files
  friend bool operator==(const FinalUsage&, const FinalUsage&) = default;
};
/// Output that is a record instead of files.
struct RecordedOutput {
  std::uint64_t out_bytes = 0;
  std::uint64_t err_bytes = 0;
  std::string packed;  ///< empty after DropRecords
  friend bool operator==(const RecordedOutput&, const RecordedOutput&) = default;
};
/// Its exit is on disk (synced). Told of each attempt as it ends, and at a peer's connect of all
/// that were not discarded.
struct Ended {
  JobId job;
  TaskId task;
  EndedAttempt attempt;
  bool forgotten = false;     ///< as in Forget
  bool left_nothing = false;  ///< at most `record`: it has no folder, and is told of no Grew
  Added<std::optional<FinalUsage>> usage = {};  ///< only in the first message about this end
  Added<std::optional<RecordedOutput>> record = {};
  friend bool operator==(const Ended&, const Ended&) = default;
};
/// The attempt runs (not said of a task that is over at once, if another follows); at a peer's
/// connect, of all that are here and have not ended.
struct Running {
  Fence attempt;
  JobId job;
  TaskId task;
  std::optional<Instant> started_at;  ///< nothing: it is about to start
  Added<std::int32_t> pid = {};       ///< of its first process; 0 if that is not running
  friend bool operator==(const Running&, const Running&) = default;
};
/// It can begin soon, and there are no files for it here. Said again to a peer that comes later.
struct NeedsFiles {
  Fence attempt;
  JobId job;
  bool can_overlay = false;  ///< as far as is known
  /// An overlay would put the attempt into a user namespace that it does not otherwise need.
  Added<bool> overlay_costs_namespace = {};
  friend bool operator==(const NeedsFiles&, const NeedsFiles&) = default;
};
struct ExecGrew {
  std::uint64_t exec = 0;
  OutputStream stream = OutputStream::out;
  std::string data;
  friend bool operator==(const ExecGrew&, const ExecGrew&) = default;
};
struct ExecEnded {
  std::uint64_t exec = 0;
  Outcome outcome;
  friend bool operator==(const ExecEnded&, const ExecEnded&) = default;
};
/// For the peer's log: what went wrong here and was survived.
struct KeeperNote {
  std::string text;
  friend bool operator==(const KeeperNote&, const KeeperNote&) = default;
};

/// Sent when the health of a replica changes, and for every replica when a peer connects.
struct Probed {
  ReplicaHealth health;
  friend bool operator==(const Probed&, const Probed&) = default;
};
struct ListenerFound {
  to_keeper::FindListener request;
  std::string problem = {};  ///< if it is set, the job has no such listener
  bool is_foreign = false;   ///< another program listens on the port
  std::string host = {};     ///< the numeric address to connect to
  std::uint16_t port = 0;
  std::string descriptor = {};  ///< the socket's path in /proc
  std::uint64_t inode = 0;      ///< of the socket; the result holds while `descriptor` has it
  bool is_exposed = false;      ///< as in ReplicaHealth
  friend bool operator==(const ListenerFound&, const ListenerFound&) = default;
};

}  // namespace from_keeper

/// A call has ended with only a record, which is not synced yet, and `next` waits behind it. The
/// keeper sends this to its peer, which sends it to the calls' home peer. Done is the grant.
struct AskGrant {
  EndedAttempt ended;
  std::string packed;
  Fence next;
  friend bool operator==(const AskGrant&, const AskGrant&) = default;
};

struct PeerToKeeperMessages
    : Alternatives<KeeperHello, to_keeper::Start, to_keeper::End, to_keeper::Forget,
                   to_keeper::Current, to_keeper::OfferChanged, to_keeper::Watch, to_keeper::Follow,
                   to_keeper::Signal, to_keeper::Input, to_keeper::Exec, to_keeper::ExecSignal,
                   to_keeper::ExecTaken, to_keeper::Discard, to_keeper::Retire, to_keeper::Staged,
                   to_keeper::TakeCopy, to_keeper::Limit, to_keeper::FindListener, to_keeper::Warn,
                   to_keeper::ShutDown, to_keeper::DropRecords, to_keeper::Grant,
                   to_keeper::Recover> {};
using PeerToKeeper = OneOf<PeerToKeeperMessages>;
struct KeeperToPeerMessages
    : Alternatives<KeeperHello, from_keeper::Grew, from_keeper::InputTaken, from_keeper::Ended,
                   from_keeper::Running, from_keeper::ExecGrew, from_keeper::ExecEnded,
                   from_keeper::KeeperNote, from_keeper::Listed, from_keeper::NeedsFiles,
                   from_keeper::Probed, from_keeper::ListenerFound, AskGrant> {};
using KeeperToPeer = OneOf<KeeperToPeerMessages>;

}  // namespace gpl::wire

extern template class gpl::OneOf<gpl::wire::PeerToKeeperMessages>;
extern template class gpl::OneOf<gpl::wire::KeeperToPeerMessages>;
