#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/attempt.h"
#include "gpl/core/id.h"
#include "gpl/core/job.h"
#include "gpl/core/job_oversight.h"
#include "gpl/core/one_of.h"
#include "gpl/core/peer_view.h"
#include "gpl/core/pool.h"
#include "gpl/core/quota.h"
#include "gpl/core/roster.h"
#include "gpl/core/run_record.h"
#include "gpl/core/time.h"

/// What the replicated log holds. Every command carries its time: the state machine has no clock.
/// A command that does not fit the state that it meets is refused, the same on every peer, and
/// changes nothing. One that asks for what already is so is fine, and changes nothing either.
///
/// A command's number in the log is its place in the variant `Command`. Numbers and members never
/// change, because old logs must stay readable. Additions go at the end: see
/// docs/internals/changing-formats.md.
namespace gpl::command {

/// Tasks of one job to one peer, which runs them one after the other, in order, on what is
/// allocated: they hold that together until the last has ended. The tasks wait, and what is
/// allocated is free there: cpus and memory within the offer, no device that another placing has,
/// shares of one up to its memory. Of memory that is unknown (0) nothing can be had.
inline constexpr std::uint64_t most_tasks_of_placing = 16384;
struct Placing {
  TaskRange tasks;
  PeerId peer;
  Allocation allocation;
  friend bool operator==(const Placing&, const Placing&) = default;
};

/// A new job, and where it starts at once if it can: one sync from submit to start. A request that
/// has been seen before is answered with the job that it made then, and places nothing; it is known
/// until that job is pruned. A placing that is not valid leaves its tasks queued.
///
/// A job whose dependency ended otherwise than it asks can never begin: it ends at once as
/// FailedToStart with exit code 125, now or when that happens.
struct Submit {
  static constexpr JobId max_lowest_id{std::uint64_t{1} << 40U};
  RequestId request;
  Submitter submitter;
  JobDescription job;
  std::vector<Placing> placings;
  Instant at;
  Added<std::string> packages = {};  ///< PackageRecord::list, if the state lacks it
  /// The job gets at least this number, because others have taken the lower ones.
  Added<JobId> lowest_id = {};
  friend bool operator==(const Submit&, const Submit&) = default;
};
/// Not of a job that is held, or blocked by a dependency; at most as many placings of an array at a
/// time as its limit says.
struct Place {
  JobId job;
  Placing placing;
  Instant at;
  friend bool operator==(const Place&, const Place&) = default;
};
/// A try of a gang: its first tasks, one to each of these peers; all or none. When one fails the
/// others are told to end. Once all have, all its tasks end alike, or wait for the next try.
struct PlaceGang {
  struct Node {
    PeerId peer;
    Allocation allocation;
    friend bool operator==(const Node&, const Node&) = default;
  };
  JobId job;
  std::vector<Node> nodes;
  Instant at;
  Added<TaskId> task = {};  ///< of a gang array
  friend bool operator==(const PlaceGang&, const PlaceGang&) = default;
};
/// The attempt runs. Of most that are short only their end is told.
struct Start {
  Fence attempt;
  Instant at;
  friend bool operator==(const Start&, const Start&) = default;
};

/// Tasks of a placing have ended, their start told or not. Each is taken once: of those that are
/// not under way any more nothing is taken, and without any other it is refused.
///
/// With retries left a task is queued again after every outcome that `retry_on` lets, but exit code
/// 0 and two more: Cancelled, which a person wanted, and Lost, of which `OnLoss` decides (a loss is
/// no failure of the task, and does not count). Each try waits longer than the one before. What a
/// peer refused is queued again for another one, as long as there is one.
///
/// What was cancelled ends as Cancelled whatever is reported, and is not tried again, but for
/// Exited: then it was done before the word to end it came. A keeper that ended an attempt on that
/// word reports Cancelled, however the command took it, as scancel has it: what depends on the
/// job's success must not start because a command exits with 0 when told to stop.
struct Report {
  PlacingName placing;
  std::vector<TasksEnd> ends;       ///< ascending
  std::optional<Instant> began_at;  ///< the first of them, if it did
  Duration took;  ///< all of them, by the peer's clock: what is placed next follows from that
  Instant at;
  /// How long before `at` the last of them ended, if the peer was down or cut off meanwhile.
  Added<Duration> delay = {};
  friend bool operator==(const Report&, const Report&) = default;
};
/// Tasks that wait end as cancelled; attempts are told to end, each time anew, and are under way
/// until their end is reported. Without tasks: all.
struct Cancel {
  JobId job;
  std::optional<TaskRange> tasks;
  Instant at;
  Added<Actor> by = {};
  Added<bool> kills = {};   ///< tasks that were already cancelled lose their grace period
  Added<bool> prunes = {};  ///< the owner has named tasks of a grid: see Cancelled::is_pruned
  friend bool operator==(const Cancel&, const Cancel&) = default;
};
/// Nothing more of the job is placed until it is released.
struct Hold {
  JobId job;
  Instant at;
  Added<Actor> by = {};
  Added<bool> locks = {};  ///< sets JobOversight::is_hold_locked
  friend bool operator==(const Hold&, const Hold&) = default;
};
struct Release {
  JobId job;
  Instant at;
  Added<Actor> by = {};
  friend bool operator==(const Release&, const Release&) = default;
};
/// A peer reports for work, or what it offers has changed. `life` is its keeper's: another one
/// knows nothing of what the one before had begun, which is reported as lost before this. Refused
/// unless the state has the life `was` ("": does not know the peer), so that what is said late
/// changes nothing. Attempts that were given up while it was away must have ended before this.
struct PeerUp {
  PeerId peer;
  std::string life;  ///< boot id and pid namespace
  std::string was;
  PeerOffer offer;
  Instant at;
  friend bool operator==(const PeerUp&, const PeerUp&) = default;
};
/// It has been silent for too long. Nothing is placed there. What it has with OnLoss::fail ends its
/// job: as Lost, tasks that wait as FailedToStart, attempts elsewhere are told to end.
struct PeerDown {
  PeerId peer;
  Instant at;
  friend bool operator==(const PeerDown&, const PeerDown&) = default;
};
/// It is given up, and every attempt there: with OnLoss::retry their tasks are queued again, else
/// they end as Lost (with OnLoss::fail with their jobs, as in PeerDown).
struct PeerForgotten {
  PeerId peer;
  Instant at;
  friend bool operator==(const PeerForgotten&, const PeerForgotten&) = default;
};
/// The leases of these are over, grace included: their peer has ended what ran, and the tasks are
/// queued again. Only those with OnLoss::retry have leases. Those of the list that have ended by
/// now are passed over; when none is left it is refused.
struct LeasesOver {
  PeerId peer;
  std::vector<PlacingName> placings;
  Instant at;
  friend bool operator==(const LeasesOver&, const LeasesOver&) = default;
};
/// Those of these jobs that have ended are dropped, with their request ids, but for those that a
/// job that has not ended depends on.
struct Prune {
  static constexpr std::size_t most_jobs = 1000;  ///< to be named at once
  std::vector<JobId> jobs;
  Instant at;
  friend bool operator==(const Prune&, const Prune&) = default;
};
/// Selects the rules for the entries that follow (replay_rules.h). The level never goes down.
/// Refused with Code::unsupported above `current_level`, and this peer must then stop.
struct SetFeatureLevel {
  std::uint32_t level = 0;
  Instant at;
  friend bool operator==(const SetFeatureLevel&, const SetFeatureLevel&) = default;
};
/// The cluster was taken over: attempts placed from here on carry this epoch. Never goes down.
struct SetEpoch {
  std::uint64_t epoch = 0;
  Instant at;
  friend bool operator==(const SetEpoch&, const SetEpoch&) = default;
};

struct Modify {
  JobId job;
  JobChange change;
  Instant at;
  Added<Actor> by = {};
  /// The new values become JobOversight::ceilings. Otherwise an administrator's change lifts them.
  Added<bool> locks = {};

  friend bool operator==(const Modify&, const Modify&) = default;
};

/// Cancels the job of this request, or refuses its submit when that comes: its submitter has not
/// learnt its number.
struct Withdraw {
  RequestId request;
  Instant at;

  friend bool operator==(const Withdraw&, const Withdraw&) = default;
};

/// The next try of a task begins with these files. Refused unless the attempt is under way, and the
/// task's files until now are `was`: what is said late changes nothing.
struct Checkpoint {
  struct Older {
    Fence attempt;
    ContentId tree;
    std::vector<PeerId> holders;
    Instant at;
    friend bool operator==(const Older&, const Older&) = default;
  };
  /// Which checkpoint remains as the task's previous generation.
  enum class Keeps : std::uint8_t { nothing = 0, replaced = 1, older = 2 };

  Fence attempt;
  ContentId tree;  ///< the job's, with the checkpoint's folder as it is now
  ContentId was;
  std::vector<PeerId> holders;
  Instant at;
  Added<bool> is_deleted = {};  ///< only in the state: its last holder no longer has it
  /// Only in the state: an earlier job saved it, so the rest of `tree` is that job's.
  Added<bool> is_inherited = {};
  /// It holds just the output files of a node of a gang, which still resumes from node 0's.
  Added<bool> has_only_outputs = {};
  Added<bool> has_outputs = {};  ///< it holds files that `--out` names
  Added<Keeps> keeps = {};
  Added<ContentId> older_was = {};         ///< the previous generation until now
  Added<std::optional<Older>> older = {};  ///< only in the state: the previous generation

  friend bool operator==(const Checkpoint&, const Checkpoint&) = default;
};

/// A person wants the peer forgotten. Refused with Code::busy unless it is down. Whoever leads
/// proposes PeerForgotten once its leases are over; a PeerUp before that takes the wish away.
struct GiveUpPeer {
  PeerId peer;
  Instant at;

  friend bool operator==(const GiveUpPeer&, const GiveUpPeer&) = default;
};

/// `holder` has stored a durable copy, or has deleted it. Tasks whose attempts in `placing` have no
/// StoredTasks row are ignored. Refused if the job or the holder is unknown.
///
/// The worker can also report whether it still has the originals.
struct Copied {
  static constexpr std::size_t max_ranges = 1000;
  enum class What : std::uint8_t {
    output,
    files,      ///< those that `--out` names
    all_files,  ///< including the others
    inputs,     ///< the trees and secrets of an unfinished job. `placing` and `tasks` are ignored
    checkpoint,
  };
  JobId job;
  PlacingName placing;
  std::vector<TaskRange> tasks;
  What what = What::output;
  PeerId holder;
  bool dropped = false;
  Instant at;
  Added<ContentId> tree = {};  ///< identifies a checkpoint
  /// Nothing was stored or deleted. The holder lacks room, so others should copy this job's data.
  Added<bool> is_declined = {};
  friend bool operator==(const Copied&, const Copied&) = default;
};

/// The readiness of a replica has changed. Has no effect if the attempt has ended.
struct SetReadiness {
  Fence attempt;
  Readiness readiness = Readiness::unready;
  Instant at;
  Added<bool> is_on_trial = {};  ///< see ReplicaState
  friend bool operator==(const SetReadiness&, const SetReadiness&) = default;
};

/// Drains `replaced`, and reserves `placing` for a replica of `job`, which starts when they are
/// gone. `replaced` is either that replica's own attempt, which moves to another peer, or replicas
/// of the previous version. Those get their resources back if the update fails. If `placing` has no
/// peer, nothing is reserved.
struct ReplaceReplicas {
  JobId job;
  Placing placing;
  std::vector<PlacingName> replaced;
  Instant at;
  /// In a move: the replica keeps serving until its replacement is ready.
  Added<bool> overlaps = {};
  /// The update `job` has reached its --update-timeout, and is rolled back. Nothing is replaced.
  Added<bool> abandons_update = {};
  friend bool operator==(const ReplaceReplicas&, const ReplaceReplicas&) = default;
};

/// Starts an idle service again. Has no effect on any other job.
struct Wake {
  JobId job;
  Instant at;
  friend bool operator==(const Wake&, const Wake&) = default;
};

/// Changes a share or caps. Running jobs are not stopped.
struct SetQuota {
  QuotaChange change;
  Instant at;
  friend bool operator==(const SetQuota&, const SetQuota&) = default;
};

/// Keeps the usage clock moving while the log is quiet, and decays usage. The leader proposes it.
struct UsageTick {
  static constexpr Duration max_elapsed = seconds(std::int64_t{7} * 86400);
  Duration elapsed;  ///< since this leader's previous tick, on its steady clock
  Instant at;
  friend bool operator==(const UsageTick&, const UsageTick&) = default;
};

/// Stops an assignment of a preemptible job or on an ephemeral worker, or all nodes of its gang.
/// The tasks are queued again without using a retry. Has no effect if the assignment has ended.
struct Preempt {
  PlacingName placing;
  Instant at;
  friend bool operator==(const Preempt&, const Preempt&) = default;
};

/// Assigns single jobs to a slot: they run one after another on the allocation of the assignment
/// that opened it. Each gets an assignment without resources, and the oldest one that is left holds
/// the allocation. A job that cannot share the slot stays queued. Refused if the slot has ended.
struct PlaceAhead {
  static constexpr std::size_t max_waiting = 64;  ///< in one slot
  PeerId peer;
  PlacingName slot;
  std::vector<JobId> jobs;
  Instant at;
  friend bool operator==(const PlaceAhead&, const PlaceAhead&) = default;
};

/// A worker reports a change of an attempt's idleness. Has no effect if the assignment has ended or
/// is stopping. The stage `stopping` acts like Preempt, but the attempt ends as TimedOut. It is
/// refused unless all nodes of the attempt were warned and the waiter is still queued.
struct SetGpuIdleness {
  PlacingName placing;
  GpuIdleness idleness;
  Instant at;
  friend bool operator==(const SetGpuIdleness&, const SetGpuIdleness&) = default;
};

/// A worker reports whether a node of a gang has been silent for the job's stall limit. Has no
/// effect if the assignment has ended.
struct SetSilence {
  PlacingName placing;
  bool is_silent = false;
  Instant at;
  friend bool operator==(const SetSilence&, const SetSilence&) = default;
};

/// Changes the given members of the cluster's HistoryLimits. The leader applies them with Prune.
struct SetHistoryLimits {
  std::optional<Duration> age;
  std::optional<std::uint64_t> jobs;
  Instant at;
  Added<bool> marks_age = {};  ///< sets HistoryLimits::is_age_set
  friend bool operator==(const SetHistoryLimits&, const SetHistoryLimits&) = default;
};

/// Stops the assigned tasks of a batch script, or all nodes of its gang. They are queued again
/// however they exit, without using a retry. A later Cancel overrides this. Refused if none of the
/// tasks is assigned.
struct Requeue {
  JobId job;
  std::optional<TaskRange> tasks;  ///< unset: all
  bool holds = false;              ///< also acts like Hold
  Instant at;
  Added<Actor> by = {};
  friend bool operator==(const Requeue&, const Requeue&) = default;
};

/// Unblocks the first `max_jobs` jobs whose begin time is not after `at`. The leader proposes it.
struct BeginJobs {
  std::uint32_t max_jobs = 1000;
  Instant at;
  friend bool operator==(const BeginJobs&, const BeginJobs&) = default;
};

/// All processes of an assignment are gone, but its results are not durable yet. Other jobs may
/// have its resources. Has no effect if the assignment has ended or shares a slot.
struct FreeResources {
  PlacingName placing;
  Duration delay;  ///< as in Report
  Instant at;
  friend bool operator==(const FreeResources&, const FreeResources&) = default;
};

/// A worker's measurements since its last such command, for the accounts of the jobs' owners. Jobs
/// that did not run there are ignored.
struct AddGpuTime {
  static constexpr std::size_t max_jobs = 1024;
  PeerId peer;
  std::map<JobId, GpuTime> jobs;
  Instant at;
  friend bool operator==(const AddGpuTime&, const AddGpuTime&) = default;
};

/// Stands for the preceding Submit of its log entry, with another request, time and payload. The
/// payload is JobSpec::sealed if that is set, and otherwise JobSpec::calls. See bursts.h.
struct RepeatSubmit {
  RequestId request;
  std::string head;
  std::uint32_t shared_bytes = 0;  ///< follow `head`, from the same offset of the preceding payload
  std::string tail;
  Instant at;
  friend bool operator==(const RepeatSubmit&, const RepeatSubmit&) = default;
};

/// Queues calls again that their home peer has not granted and never will. One that has ended, or
/// holds its slot by now, is left alone.
struct RecallCalls {
  static constexpr std::size_t max_calls = 1024;
  std::vector<PlacingName> calls;
  Instant at;
  friend bool operator==(const RecallCalls&, const RecallCalls&) = default;
};

/// Removes a peer's access rules that have ended, and those with these numbers. Then adds one,
/// which replaces a rule with the same start and either the same people or the same end.
struct ChangeRules {
  PeerId peer;
  std::vector<std::uint32_t> removed;
  std::optional<AccessRule> added;
  Instant at;
  friend bool operator==(const ChangeRules&, const ChangeRules&) = default;
};

/// Stops an assignment, or all nodes of its gang, for a drain or for maintenance. A job that can be
/// restarted is queued again as after Preempt, and any other attempt ends as TimedOut. Has no
/// effect if the assignment has ended or is stopping.
struct Evict {
  PlacingName placing;
  EvictionCause cause = EvictionCause::drain;
  std::string by;
  Instant at;
  friend bool operator==(const Evict&, const Evict&) = default;
};

/// Adds a job that has ended outside this cluster, and whose results the submitter's peer holds.
/// Refused with Code::busy if the number is taken. Assignments are numbered from 1 to
/// `assignment_count` here, and the state issues that many new numbers.
///
/// A large job takes several commands with one request. Of the later ones, only `at`, `ended`,
/// `stored` and `checkpoints` count. The job is held until all of its tasks have ended.
struct Import {
  static constexpr std::uint64_t max_assignments = std::uint64_t{1} << 32U;
  /// The tree of a job whose source was not kept. No store has it.
  static ContentId lost_tree() { return ContentId(32, '\0'); }
  struct Ended {
    TaskRange tasks;
    Outcome outcome;
    friend bool operator==(const Ended&, const Ended&) = default;
  };
  /// Becomes a StoredTasks row.
  struct Stored {
    TaskRange tasks;
    AttemptId assignment;
    TaskResults results;
    std::uint32_t setup = 0;
    friend bool operator==(const Stored&, const Stored&) = default;
  };
  RequestId request;
  Submitter submitter;
  JobId id;
  JobDescription job;  ///< neither a service, nor with dependencies
  Instant submitted_at;
  std::optional<Instant> started_at;
  Instant at;  ///< when the job ended
  std::vector<Ended> ended;
  std::uint64_t assignment_count = 0;
  std::vector<Stored> stored;
  std::vector<Checkpoint> checkpoints;
  std::vector<AttemptSetup> setups;
  std::string packages;  ///< PackageRecord::list
  friend bool operator==(const Import&, const Import&) = default;
};

}  // namespace gpl::command

namespace gpl {

using CopyKind = command::Copied::What;

/// In the order of their numbers in the log: append only.
struct Commands
    : Alternatives<
          command::Submit, command::Place, command::PlaceGang, command::Start, command::Report,
          command::Cancel, command::Hold, command::Release, command::PeerUp, command::PeerDown,
          command::PeerForgotten, command::LeasesOver, command::Prune, command::SetFeatureLevel,
          command::SetEpoch, command::Modify, command::Withdraw, command::Checkpoint,
          command::GiveUpPeer, command::Copied, command::SetReadiness, command::ReplaceReplicas,
          command::Wake, command::SetQuota, command::UsageTick, command::Preempt,
          command::ChangeRoster, command::RecordAction, command::ChangePool, command::PlaceAhead,
          command::SetGpuIdleness, command::SetHistoryLimits, command::Requeue, command::BeginJobs,
          command::FreeResources, command::AddGpuTime, command::RepeatSubmit, command::RecallCalls,
          command::ChangeRules, command::Evict, command::Import, command::SetSilence> {};
using Command = OneOf<Commands>;

/// "submit", "place gang", ...
std::string_view name_of(const Command& command);

}  // namespace gpl

extern template class gpl::OneOf<gpl::Commands>;
