#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "gpl/core/accounts.h"
#include "gpl/core/attempt.h"
#include "gpl/core/command.h"
#include "gpl/core/failure_history.h"
#include "gpl/core/id.h"
#include "gpl/core/job.h"
#include "gpl/core/one_of.h"
#include "gpl/core/peer_view.h"
#include "gpl/core/replay_rules.h"
#include "gpl/core/result.h"
#include "gpl/core/run_record.h"
#include "gpl/core/service_state.h"
#include "gpl/core/time.h"

namespace gpl {

/// What is to wait waits no longer than this. A later moment than that was told by a machine whose
/// clock is ahead, and has come.
inline constexpr Duration longest_pause = seconds(60);
/// The `from` of tasks that wait for their counterparts in another job (After::each), and of
/// replicas that the scheduler must not assign.
inline constexpr Instant once_unblocked{std::numeric_limits<std::int64_t>::max()};
inline bool is_due(Instant from, Instant now) {
  return from <= now || (now + longest_pause < from && from != once_unblocked);
}

/// A peer that could not begin tasks of a job.
struct RefusedBy {
  PeerId peer;
  std::optional<Instant> until;       ///< nothing: it never can
  Added<std::uint32_t> repeats = {};  ///< earlier refusals in a row, which lengthen the pause
  Added<std::string> cause = {};      ///< the peer's message
  friend bool operator==(const RefusedBy&, const RefusedBy&) = default;
};

inline bool refuses_permanently(std::span<const RefusedBy> refusals, PeerId peer) {
  for (const RefusedBy& each : refusals)
    if (each.peer == peer && !each.until) return true;
  return false;
}

/// The latest job that was to build another job's locked environment on a peer.
struct EnvironmentBuild {
  PeerId peer;
  JobId job;
  std::uint32_t count = 0;  ///< of builds since a task last ran there
  friend bool operator==(const EnvironmentBuild&, const EnvironmentBuild&) = default;
};

/// The latest try of a gang. Tasks that are over, or were not needed, wait for the others.
struct GangTry {
  PlacingName name;  ///< that of node 0
  PeerId first_peer;
  std::vector<std::string> peers;  ///< their names, by node
  std::uint32_t number = 0;        ///< from 1
  std::uint32_t failures = 0;      ///< of those before
  std::optional<Outcome> failure = {};
  bool was_refused = false;       ///< by a peer: it does not count
  Added<bool> is_cancelled = {};  ///< only for a task of a gang array
  friend bool operator==(const GangTry&, const GangTry&) = default;
};

/// A peer that ran part of a job. The name remains available after the peer has been removed.
struct JobWorker {
  PeerId id;
  std::string name;
  friend bool operator==(const JobWorker&, const JobWorker&) = default;
};

/// Further facts about the copies of one kind of result.
struct MoreCopies {
  static constexpr std::size_t max_holders = 4;
  std::vector<PeerId> holders;
  bool is_deleted = false;  ///< on the worker
  friend bool operator==(const MoreCopies&, const MoreCopies&) = default;
};

/// Where the output and the files of tasks are: for each task, the last attempt that started or
/// was lost. For a gang, these are the nodes of the last attempt in which any node did. Adjacent
/// ranges of a job differ in another field. See also JobRules::has_no_rows.
/// The peers that a row names may have been removed from the cluster.
struct StoredTasks {
  JobId job;
  TaskRange tasks;
  PlacingName placing;
  PeerId worker;            ///< or the peer to which an ephemeral worker handed the results
  TaskResults results;      ///< empty if the tasks were lost with their worker
  PeerId output_copy = {};  ///< holds a second copy of the output; PeerId{}: there is none
  PeerId files_copy = {};   ///< the same for the files
  Added<MoreCopies> more_output = {};  ///< besides `output_copy`
  Added<MoreCopies> more_files = {};   ///< besides `files_copy`
  Added<MoreCopies> all_files = {};    ///< those of the files' copies that lack none
  Added<std::uint32_t> setup = {};     ///< as in PlacedTasks
  friend bool operator==(const StoredTasks&, const StoredTasks&) = default;
};

/// A job and how far it is. Its tasks are elsewhere, in ranges: each of them is waiting, under way
/// in one placing, or ended.
struct JobRecord {
  static constexpr std::size_t max_earlier_attempts = 4096;
  static constexpr std::size_t max_full_peers = 8;
  JobId id;
  RequestId request;
  Submitter submitter;
  /// Never null. Shared between versions of the record: it never changes. See `is_abridged`.
  std::shared_ptr<const JobDescription> description;
  Instant submitted_at;
  bool held = false;
  bool cancelled = false;             ///< as a whole
  std::uint64_t waiting_count = 0;    ///< tasks to be placed
  std::uint64_t under_way_count = 0;  ///< tasks that are placed
  std::uint64_t ended_count = 0;
  std::uint64_t failed_count = 0;   ///< ended, and not with exit code 0
  std::optional<Instant> ended_at;  ///< when its last task ended
  /// Tasks of which two attempts are known to have run at once; ascending.
  std::vector<TaskId> overlaps;
  /// Of the attempt that ended last: its peer, by the name that it had.
  std::string ran_on;
  /// When that one began; of an array, when its first task did.
  std::optional<Instant> started_at;
  /// Of an array: so many tasks are placed at once, since they are about two seconds of work.
  std::uint32_t batch = 1;
  std::vector<RefusedBy> refused_by;             ///< by peer
  Boxed<GangTry> gang;                           ///< of a single gang
  std::vector<command::Checkpoint> checkpoints;  ///< the latest of each task that has one
  /// Its place in the order in which jobs have ended, which dates do not tell: clocks differ.
  std::uint64_t end_number = 0;
  /// It has ended, and `description` is a row: the whole one was handed out (Applied::abridged).
  bool is_abridged = false;
  /// Of an array: the peers that have run tasks of it, and have their output and files; ascending.
  std::vector<PeerId> workers;
  bool failed_too_often = false;  ///< for its `max_failures`: the rest was cancelled
  /// Set only before the cut, when it determines `rules`. 0 then stands for level 1.
  Added<std::uint32_t> submitted_at_level = {};
  /// Every peer on which an attempt of the job started, or was lost and so may have started, in
  /// order of ID. A peer is added when the start, end or loss is recorded; until then only
  /// ClusterState::placed_of leads to it.
  /// Also the peers to which ephemeral workers handed results.
  Added<std::vector<JobWorker>> attempt_peers = {};
  Added<Boxed<ServiceState>> service = {};  ///< set if and only if the job is a service
  /// The services of `--service` that have not been ready since the job was submitted.
  Added<std::vector<std::string>> awaited_services = {};
  Added<Boxed<FailureHistory>> failure_history = {};  ///< set from its first failed attempt on
  /// Attempts that left files and were followed by another, one row for each task, oldest first.
  /// Their files remain part of the job's results. Empty for a service.
  Added<std::vector<StoredTasks>> earlier_attempts = {};
  Added<std::vector<PeerId>> input_copies = {};  ///< hold its trees and secrets, besides its home
  Added<std::vector<PeerId>> full_peers = {};    ///< had no room for a copy of its data
  Added<std::vector<EnvironmentBuild>> builds = {};  ///< one for each peer, oldest first
  /// The distinct setups of its attempts, in order of first use. Read ClusterState::run_record.
  Added<std::vector<AttemptSetup>> setups = {};
  Added<Boxed<PackageRecord>> packages = {};
  /// A nested call for which its caller is waiting without a timeout.
  Added<bool> is_awaited = {};
  Added<bool> is_deferred = {};  ///< it waits for BatchScript::begin: see command::BeginJobs
  /// The tasks of a gang array of which any node is assigned. Their earlier attempts are counted
  /// in RetriedTasks, not in GangTry.
  Added<std::map<TaskId, GangTry>> task_gangs = {};
  /// The first two values of TasksEnd::program_build, each with the name of its first worker.
  Added<std::map<std::uint32_t, std::string>> program_builds = {};
  Added<Boxed<JobOversight>> oversight = {};
  Added<JobRules> rules = {};
  Added<std::uint64_t> import_offset = {};  ///< is added to the assignments of a command::Import
  Added<std::vector<TaskRange>> pruned =
      {};                                  ///< they get Cancelled::is_pruned if they are cancelled
  Added<std::uint64_t> pruned_count = {};  ///< those of `failed_count` that did

  /// Whether the job fails by its tasks so far. Pruned tasks count only if no other task succeeds.
  bool has_failed() const {
    return failed_count > *pruned_count || (has_ended() && failed_count == ended_count);
  }
  /// Without rows, the state cannot say who holds the results of an ephemeral worker.
  bool may_run_on_ephemeral() const { return !rules->has_no_rows; }
  /// Requires a service.
  const ServiceState& service_state() const { return **service; }
  bool has_ended() const { return ended_at.has_value(); }
  /// Returns the attempt of the gang to which this task or node belongs, or null.
  const GangTry* gang_at(TaskId task) const;
  /// What its next try begins with, or null. A node without one of its own has that of node 0.
  const command::Checkpoint* checkpoint_of(TaskId task) const;
  /// The row that the task's next checkpoint replaces, or else `checkpoint_of`. It differs from
  /// that if the row has only output files.
  const command::Checkpoint* latest_save_of(TaskId task) const;
  /// The trees of all generations of all tasks.
  std::vector<ContentId> checkpoint_trees() const;
  /// The files that it begins with.
  const ContentId& tree_of(TaskId task) const;
  /// Compares what the descriptions say.
  friend bool operator==(const JobRecord& a, const JobRecord& b);
};

/// Tasks of a job that are to be placed. Ranges of a job that touch differ in `from`.
struct WaitingTasks {
  JobId job;
  TaskRange tasks;
  Instant from;  ///< not before: they failed, and are tried again; 0: at once
  friend bool operator==(const WaitingTasks&, const WaitingTasks&) = default;
};

/// Tasks of a job that ended alike. Ranges of a job that touch differ in their outcome.
struct EndedTasks {
  JobId job;
  TaskRange tasks;
  Outcome outcome;
  Instant last_at;  ///< when the last of them ended
  friend bool operator==(const EndedTasks&, const EndedTasks&) = default;
};

/// Tasks of a job that were each tried again so often. Those that never were are not told.
struct RetriedTasks {
  JobId job;
  TaskRange tasks;
  std::uint32_t count = 0;  ///< after failures
  std::uint32_t lost = 0;   ///< after losses
  friend bool operator==(const RetriedTasks&, const RetriedTasks&) = default;
};

/// Tasks of a job that one peer runs, one after the other, in order, on one and the same
/// allocation. Each that it has begun is an attempt, until its end has been reported.
struct PlacedTasks {
  PlacingName name;
  JobId job;
  std::vector<TaskRange> tasks;      ///< that have not ended, ascending and apart; at least one
  std::vector<TaskRange> cancelled;  ///< of these: the peer is to end them
  PeerId peer;
  Allocation allocation;
  Instant placed_at;
  /// One that runs, as far as is known.
  struct Begun {
    TaskId task;
    Instant at;
    friend bool operator==(const Begun&, const Begun&) = default;
  };
  std::optional<Begun> begun;
  Added<ReplicaState> replica = {};  ///< only for a service
  Added<bool> is_preempted = {};     ///< the peer must stop all tasks: command::Preempt
  /// The assignment that opened its slot, if it was assigned ahead (command::PlaceAhead). When it
  /// takes over the allocation, `placed_at` becomes that time.
  Added<AttemptId> slot = {};
  Added<GpuIdleness> idleness = {};  ///< the stage `stopping` implies `is_preempted`
  /// Its position in JobRecord::setups, from 1. 0: it has not started, or has no GPUs and no
  /// environment of the worker. A position beyond the end is unknown.
  Added<std::uint32_t> setup = {};
  /// Those of `cancelled` that are queued again when they have stopped: command::Requeue.
  Added<std::vector<TaskRange>> requeued = {};
  /// Its former allocation, after command::FreeResources has emptied `allocation`.
  Added<Boxed<Allocation>> freed = {};
  /// Set with `is_preempted` if tasks that have started end instead of restarting: command::Evict.
  Added<EvictionCause> eviction = {};
  Added<std::vector<TaskRange>> killed = {};  ///< those of `cancelled` that get no grace period
  Added<bool> is_silent = {};                 ///< see command::SetSilence

  /// The resources on which its tasks run or ran.
  const Allocation& granted() const { return *freed ? **freed : allocation; }
  PlacingName slot_name() const { return {name.epoch, slot.is_default() ? name.attempt : *slot}; }
  Fence attempt_at(TaskId task) const { return {name.epoch, name.attempt, task}; }
  friend bool operator==(const PlacedTasks&, const PlacedTasks&) = default;
};

/// Whether it was assigned ahead, and an earlier assignment still holds its slot's allocation.
inline bool waits_in_slot(const PlacedTasks& placed) {
  return !placed.slot.is_default() && placed.allocation == Allocation{};
}

/// Whether one of the ranges, which ascend, has the task.
bool has_task(const std::vector<TaskRange>& ranges, TaskId task);

/// Returns the assignment's tasks that are stopping because they were cancelled, and not because
/// of a requeue, another node's failure or a replica's replacement. `among` is as in
/// command::Cancel.
std::vector<TaskRange> cancelled_tasks(const JobRecord& job, const PlacedTasks& placed,
                                       std::optional<TaskRange> among = {});

/// A peer that has reported for work and was not forgotten since.
struct PeerRecord {
  PeerId id;
  std::string life;  ///< its keeper's: only that one begins anything
  PeerOffer offer;
  Instant up_at;                   ///< since when it is up in this life
  Instant reported_at;             ///< its last report
  std::optional<Instant> down_at;  ///< nothing: it answers, as far as is known
  bool is_given_up = false;        ///< it is down, and is to be forgotten: command::GiveUpPeer
  Added<AccessRules> rules = {};   ///< by number; some may have ended
  friend bool operator==(const PeerRecord&, const PeerRecord&) = default;
};

/// What a snapshot of the replicated state is made of: a few records of one kind at a time. All of
/// a kind, in order of their parts, ascend. Numbered in snapshots by their place here: append only.
struct StateCounters {
  JobId next_job{1};
  AttemptId next_attempt{1};
  std::uint64_t epoch = 0;
  std::uint32_t feature_level = 1;  ///< `current_level` from the cut on
  std::uint64_t digest = 0;
  std::vector<RequestId> withdrawn = {};  ///< before their submits came: the latest
  Added<HistoryLimits> history = {};
  friend bool operator==(const StateCounters&, const StateCounters&) = default;
};
struct JobsPart {
  std::vector<JobRecord> jobs;  ///< by id
  friend bool operator==(const JobsPart&, const JobsPart&) = default;
};
struct WaitingPart {
  std::vector<WaitingTasks> tasks;  ///< by job and task, as the next two
  friend bool operator==(const WaitingPart&, const WaitingPart&) = default;
};
struct EndedPart {
  std::vector<EndedTasks> tasks;
  friend bool operator==(const EndedPart&, const EndedPart&) = default;
};
struct RetriedPart {
  std::vector<RetriedTasks> tasks;
  friend bool operator==(const RetriedPart&, const RetriedPart&) = default;
};
struct PlacedPart {
  std::vector<PlacedTasks> placings;  ///< by number
  friend bool operator==(const PlacedPart&, const PlacedPart&) = default;
};
struct FencedPart {
  std::vector<FencedAttempt> attempts;  ///< by placing and task
  friend bool operator==(const FencedPart&, const FencedPart&) = default;
};
struct PeersPart {
  std::vector<PeerRecord> peers;  ///< by id
  friend bool operator==(const PeersPart&, const PeersPart&) = default;
};
/// Behind the state in a snapshot, and no part of it: the whole descriptions of jobs that it has
/// abridged, each encoded by itself (peer/log/job_history).
struct DescriptionsPart {
  std::map<JobId, std::string> of_jobs;
  friend bool operator==(const DescriptionsPart&, const DescriptionsPart&) = default;
};
struct StoredPart {
  std::vector<StoredTasks> tasks;  ///< by job and task
  friend bool operator==(const StoredPart&, const StoredPart&) = default;
};
struct AuditPart {
  std::vector<AuditEvent> events;  ///< by kind and number
  friend bool operator==(const AuditPart&, const AuditPart&) = default;
};
/// Present only if the roster is in use.
struct RosterPart {
  Roster roster;
  friend bool operator==(const RosterPart&, const RosterPart&) = default;
};
struct PoolsPart {
  std::vector<PoolRecord> pools;  ///< by ID
  friend bool operator==(const PoolsPart&, const PoolsPart&) = default;
};
struct StateParts : Alternatives<StateCounters, JobsPart, WaitingPart, EndedPart, RetriedPart,
                                 PlacedPart, FencedPart, PeersPart, DescriptionsPart, StoredPart,
                                 AuditPart, RosterPart, AccountsPart, PoolsPart> {};
using StatePart = OneOf<StateParts>;

struct FrozenTables;

/// The state as it was when it was frozen. Any thread may read it, while the state goes on on its
/// own; copies are cheap and share it.
class FrozenState {
 public:
  explicit FrozenState(std::shared_ptr<const FrozenTables> tables);
  std::size_t part_count() const;
  /// Requires index < part_count(). Copies that one part.
  StatePart part(std::size_t index) const;
  /// In order of id.
  void for_each_job(const std::function<void(const JobRecord&)>& visit) const;

 private:
  // Shared, since it is read by another thread than the one that may go on to drop it.
  std::shared_ptr<const FrozenTables> tables_;
};

/// Two attempts at a task ran at once.
struct Overlap {
  JobId job;
  TaskId task;
  friend bool operator==(const Overlap&, const Overlap&) = default;
};

/// What a command did. Equal on every peer.
struct Applied {
  std::optional<Error> refused;   ///< then nothing else, and the state is as it was
  std::optional<JobId> job;       ///< of a submit, told again or not
  std::vector<AttemptId> placed;  ///< placings that it made
  std::vector<JobId> ended;       ///< jobs; ascending
  /// Of a start or a report: the attempt had been given up. Its outcome was not taken, only noted
  /// that it ran.
  bool given_up = false;
  std::vector<Overlap> overlaps;  ///< that are known by it
  /// The whole descriptions of jobs that it ended, of which the state keeps less.
  std::vector<std::pair<JobId, JobDescription>> abridged = {};
  std::optional<JobId> reported = {};  ///< the job of which a report ended tasks; not in the digest
  std::vector<Fence> recalled = {};    ///< by RecallCalls; not in the digest
  friend bool operator==(const Applied&, const Applied&) = default;
};

/// Of jobs that wait, places in the queue are counted so far: it is a walk.
inline constexpr std::size_t most_places_counted = 10'000;
/// So many jobs are looked at in one turn of a peer's loop.
inline constexpr std::size_t jobs_a_step = 500;

/// A task that has made function calls.
struct CallingTask {
  JobId job;
  TaskId task;
  friend auto operator<=>(const CallingTask&, const CallingTask&) = default;
};
/// The function calls of one task that have not ended.
struct NestedCalls {
  std::set<JobId> all;      ///< never empty
  std::set<JobId> awaited;  ///< the task is blocked until one of these makes progress
};

class RecentRequests;
struct State;

/// The replicated state machine: jobs, placings, peers. Deterministic: the same commands in the
/// same order make the same state and the same answers on every peer, whatever its machine. It is
/// kept in parts that are copied when they are first written to after a freeze, so that a snapshot
/// costs the loop nothing.
class ClusterState {
 public:
  /// Empty, at level 1 and epoch 0. Without `rules`, the current rules apply at every level.
  explicit ClusterState(RulesOfLevel rules = nullptr);
  ~ClusterState();
  ClusterState(ClusterState&&) noexcept;
  ClusterState& operator=(ClusterState&&) noexcept;

  /// Atomic: refused commands change nothing.
  Applied apply(const Command& command);

  // The jobs. What is returned by pointer is valid until the next `apply`.
  const JobRecord* find_job(JobId id) const;
  /// The first job with an id larger than this one's, or null: JobId{} begins.
  const JobRecord* job_after(JobId id) const;
  /// The last job with an id that is not larger than this one, or null.
  const JobRecord* job_up_to(JobId id) const;
  /// Calls f(const JobRecord&) in order of id. There may be a million: see `visit_jobs`.
  template <class F>
  void for_each_job(F&& f) const {
    for (const JobRecord* job = job_after({}); job != nullptr; job = job_after(job->id)) f(*job);
  }
  /// The same a step at a time, which a loop can afford: some hundred of those behind `after`.
  /// Returns where to go on; nothing at the end.
  std::optional<JobId> visit_jobs(JobId after,
                                  const std::function<void(const JobRecord&)>& visit) const;
  /// Of those that have ended: JobRecord::end_number and id, in that order.
  using Ends = std::set<std::pair<std::uint64_t, JobId>>;
  const Ends& ends() const;
  std::optional<JobId> find_request(const RequestId& request) const;
  std::size_t job_count() const;
  /// Jobs with tasks to place that are neither held nor blocked by a dependency, by priority and
  /// age, up to `at_most`. `queue_order` (fair_share.h) also considers their owners.
  std::vector<JobId> placeable(std::size_t at_most = std::numeric_limits<std::size_t>::max()) const;
  /// The first of them behind this place; without one: of all. Nothing when there is none.
  std::optional<QueuePlace> placeable_after(const std::optional<QueuePlace>& place) const;
  bool is_placeable(const QueuePlace& place) const;
  /// The first so many that are held or blocked, in the same order.
  std::vector<JobId> off_the_queue(std::size_t at_most) const;
  /// How many of them are in front of this place, counted up to `at_most`.
  std::size_t placeable_before(const QueuePlace& place, std::size_t at_most) const;
  /// The number of changes to the records of peers since this object was created.
  std::uint64_t peer_changes() const;
  /// The requests of the latest GPU jobs that this object has seen.
  const RecentRequests& recent_requests() const;
  /// The number of times that a job became placeable since this object was created.
  std::uint64_t queue_entries() const;
  /// The places of those after the first `seen`, or nothing if they are no longer all known.
  std::optional<std::vector<QueuePlace>> queue_entries_after(std::uint64_t seen) const;
  /// The dependencies that keep all of the job's waiting tasks from starting.
  std::vector<Dependency> blocked_by(JobId id) const;
  /// Whether a job that has not ended depends on this one.
  bool has_dependents(JobId id) const;
  /// Whether the job may be unable to end until another job gets a GPU: one that it submitted, a
  /// service that it uses, or anything that those wait for. Requires a known job.
  bool waits_for_gpu_job(JobId id) const;
  /// The calling tasks may have ended.
  const std::map<CallingTask, NestedCalls>& nested_calls() const;
  /// How many more placings the limit of its array leaves the job.
  std::uint64_t placings_left(JobId id) const;
  /// When the first of its tasks that wait may be placed: in the past, mostly.
  std::optional<Instant> ready_at(JobId id) const;
  /// The earliest begin time of a deferred job.
  std::optional<Instant> next_begin_time() const;
  /// The services that have not ended, by name. During an update, a name has several versions.
  const std::set<std::pair<std::string, JobId>>& services() const;

  // History.
  const HistoryLimits& history_limits() const;
  /// Takes time in proportion to the job's assignments.
  RunRecord run_record(const JobRecord& job) const;
  /// Returns PackageRecord::list, or "" if no job of this submitter has one with this digest.
  std::string_view package_list(const Submitter& submitter, const std::string& digest) const;

  // Fair share.
  const Accounts& accounts() const;
  const PersonalQueues& queues() const;
  const std::set<AttemptId>& preemptible_assignments() const;

  // The tasks of a job, ascending; nothing of an unknown job.
  /// Those that may be placed now, what is tried again first: so many ranges at most.
  std::vector<TaskRange> ready(JobId id, Instant now, std::size_t at_most) const;
  std::vector<AttemptId> placed_of(JobId id) const;
  /// The remaining assignments of its gang, or only itself if it is not a node.
  std::vector<AttemptId> placed_with(const PlacedTasks& placed) const;
  /// `among`: only the runs that have one of these, whole. A node has the outcome of its task.
  std::vector<EndedTasks> ended(JobId id, std::optional<TaskRange> among = {}) const;
  /// The rows of the tasks that have ended, clipped to `among`. A task that never started has none.
  std::vector<StoredTasks> stored(JobId id, std::optional<TaskRange> among = {}) const;
  /// The rows of all attempts that left files, including earlier attempts and tasks that are to run
  /// again. For a service, only those that `stored` returns.
  std::vector<StoredTasks> stored_files(JobId id, std::optional<TaskRange> among = {}) const;
  std::optional<Outcome> outcome_of(JobId id, TaskId task) const;
  /// The number of its present try, or of its next one, from 1.
  std::uint32_t try_of(JobId id, TaskId task) const;

  // What is placed, by number.
  const PlacedTasks* find_placed(AttemptId id) const;
  std::vector<AttemptId> placed_on(PeerId peer) const;
  /// The assignment that holds the allocation on which this one runs. That is itself, unless it
  /// waits in a slot.
  const PlacedTasks& holder_of(const PlacedTasks& placed) const;
  /// The number of assignments that wait behind this one in its slot, counted up to `at_most`.
  std::size_t count_behind(const PlacedTasks& placed, std::size_t at_most) const;
  /// Whether something that is placed there has a lease.
  bool has_leases(PeerId peer) const;
  /// That with this task, if it has not ended as far as is known.
  const PlacedTasks* find_under_way(const Fence& attempt) const;
  // Of an attempt that was given up: whether a Start, or a Report that it outlived its lease, would
  // be taken, since another attempt at its task may have run at once with it.
  bool is_news_that_ran(const Fence& fence) const;
  bool is_news_that_outlived(const Fence& fence) const;

  // The peers, by id.
  const PeerRecord* find_peer(PeerId id) const;
  std::vector<PeerId> peers() const;
  const std::set<PeerId>& peers_with_rules() const;
  /// The peer as the placing functions want it: its offer, and what jobs hold there. Requires a
  /// known peer.
  PeerView view_of(PeerId peer) const;
  /// How many processors nobody holds there, without a view. Requires a known peer.
  std::int64_t free_cpus(PeerId peer) const;

  const Roster& roster() const;
  /// By kind, then oldest first.
  std::vector<AuditEvent> audit_trail() const;
  /// The jobs of --notify that wait for a peer. They are never `placeable`.
  const std::set<JobId>& queued_notifications() const;

  /// By name.
  std::vector<const PoolRecord*> pools() const;
  const PoolRecord* find_pool(std::uint64_t id) const;

  std::uint64_t epoch() const;
  /// Whether the cut has been applied.
  bool is_past_cut() const;
  /// Ids that the next new job gets, and the next placing.
  JobId next_job() const;
  AttemptId next_attempt() const;

  /// An order-sensitive hash of every command that changed the state, and of what it did: the same
  /// history has the same digest. Histories that differ have different ones, but for chance.
  std::uint64_t digest() const;

  /// In O(number of parts). What is written to afterwards is first copied, a part at a time.
  FrozenState freeze() const;
  /// Code::invalid when the parts are not those of a state (they may be hostile), with what is
  /// wrong; Code::unsupported when a newer gpl wrote them. What is restored gives every later
  /// answer as the state that was frozen.
  static Result<ClusterState> restore(std::vector<StatePart> parts, RulesOfLevel rules = nullptr);

 private:
  explicit ClusterState(std::unique_ptr<State> state);
  std::unique_ptr<State> state_;
};

}  // namespace gpl

extern template class gpl::OneOf<gpl::StateParts>;
