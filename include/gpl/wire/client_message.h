#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "gpl/core/attempt.h"
#include "gpl/core/explain.h"
#include "gpl/core/failure_history.h"
#include "gpl/core/finding.h"
#include "gpl/core/id.h"
#include "gpl/core/job.h"
#include "gpl/core/job_status.h"
#include "gpl/core/one_of.h"
#include "gpl/core/peer_view.h"
#include "gpl/core/requirement.h"
#include "gpl/core/run_record.h"
#include "gpl/core/time.h"
#include "gpl/wire/keeper_message.h"
#include "gpl/wire/load_message.h"
#include "gpl/wire/member_message.h"
#include "gpl/wire/pool_message.h"
#include "gpl/wire/queue_message.h"
#include "gpl/wire/service_message.h"
#include "gpl/wire/task_message.h"
#include "gpl/wire/usage_message.h"

/// What a command line and a peer say to each other, one message a frame. The client asks, each
/// question with a number of its own; answers and what follows from them carry that number.
namespace gpl::wire {

/// The first message of either side, as question 0.
struct Hello {
  static constexpr std::size_t may_grow_beyond = 3;
  std::uint32_t oldest_protocol = 1;
  std::uint32_t newest_protocol = 1;
  std::string version;  ///< of gpl, for people
  /// From a client on another machine: "ana@laptop". Shown in listings, never used for permissions.
  Hint<3, std::string> user = {};
};
/// The number of a client protocol is its feature level.
inline constexpr std::uint32_t oldest_client_protocol = first_feature_level;
inline constexpr std::uint32_t client_protocol = newest_feature_level;

/// Bringing in a tree, as artifact::Intake does it. Which of these chunks are not there yet?
/// Answered with ChunksMissing.
struct AskChunks {
  std::vector<ContentId> chunks;
};
/// Not answered: one that is refused (it is not what it says) ends the intake, and CommitTree is
/// refused for its reason.
struct PutChunks {
  std::string bundle;  ///< artifact::Bundle
  /// If set, the bundle holds only chunk number `index` of a large file (artifact::FilePosition).
  Hint<3, ContentId> file = {};
  Hint<3, std::uint32_t> index = {};
};
/// A piece of the tree's manifest; not answered.
struct PutManifest {
  std::string piece;
};
/// That was all. Answered with TreeKept once the tree is whole and survives a power loss, or
/// ChunksMissing, or Refused. A tree that is kept is safe from being collected for as long as this
/// connection lives.
struct CommitTree {};
/// Answered with Submitted once the job is durable, or Refused. With `attached` what follows is as
/// if Follow{job, attached} had been asked by the same question.
struct SubmitJob {
  RequestId request;
  JobDescription job;
  std::vector<Secret> secrets;
  bool attached = false;
  bool again = false;  ///< it was asked before: what became of it is told, not what would now
  Hint<4, std::string> packages = {};  ///< PackageRecord::list of its Python environment
};

/// How much of a task's stream the client has already.
struct Position {
  TaskId task;
  AttemptId attempt;
  OutputStream stream = OutputStream::out;
  std::uint64_t offset = 0;
};
/// The output of a job from these positions on (from the start where none is given), then what it
/// writes, until it has ended. Answered with Output, at last with TaskEnded (unless it is an array)
/// and JobEnded; another peer with Done once this one is drained, and has told all of an array.
struct Follow {
  JobId job;
  std::optional<TaskRange> tasks;  ///< of an array: only of these
  std::vector<Position> from;
  bool live = true;  ///< else: what there is now, then Done
  /// Nothing that the job writes may be dropped, and status tells when this client is gone.
  bool attached = false;
  std::optional<std::uint64_t> last_bytes = {};  ///< of what each stream has by now: no more
  // Between peers:
  Hint<3, bool> confirms = {};  ///< requests Output::ends_attempt
  Hint<3, PeerId> ran_on = {};  ///< selects the attempts of this worker, originals or copies
};
/// The client has handed on so many bytes of what was sent to it for this question: more may be
/// sent. At most `follow_window_bytes` are on their way.
struct Taken {
  std::uint32_t question = 0;
  std::uint64_t bytes = 0;
};
inline constexpr std::uint64_t follow_window_bytes = std::uint64_t{4} * 1024 * 1024;

/// Tells JobEnded of each, as they end, then Done.
struct WaitFor {
  std::vector<JobId> jobs;
  std::optional<TaskRange> tasks = {};  ///< of a single job: only these
};

/// The jobs between `first` and `last`, or the newest, or all: of the asker or of everyone.
struct JobQuery {
  enum class Which : std::uint8_t { range = 0, last = 1, all = 2, active = 3 };
  Which which = Which::range;
  JobId first;
  JobId last;
  bool everyone = false;
};
/// Answered with one JobList or more.
struct ListJobs {
  std::vector<JobQuery> queries;
  bool details = false;  ///< with the descriptions
  Since<3, Boxed<JobFilter>> filter = {};
  Hint<4, bool> records = {};  ///< with `details`: also JobSummary::record
};
/// Answered with ClusterStatus.
struct AskCluster {};
/// Why a job waits, or would. Answered with Explained.
struct AskExplanation {
  std::optional<JobId> job;
  Requirement requirement;                           ///< without a job
  Hint<3, std::optional<Duration>> time_limit = {};  ///< without a job
};

/// Answered with Done (it is so, or was already), or Refused.
struct CancelJob {
  JobId job;
  std::optional<TaskRange> tasks;
};
struct HoldJob {
  JobId job;
};
struct ReleaseJob {
  JobId job;
};
/// The same description and tree again, as a new job. Answered with Submitted.
struct RerunJob {
  RequestId request;
  JobId job;
  bool again = false;                 ///< as in SubmitJob
  std::vector<TaskRange> tasks = {};  ///< of an array: only these, by the same numbers; none: all
  /// Its dependencies on the jobs that are rerun together with it.
  Hint<3, std::vector<Dependency>> after = {};
  Hint<4, JobId> parent = {};   ///< as in JobDescription
  Since<4, bool> resumes = {};  ///< as in CheckpointWish
  /// Replaces the job's description, and must have no other trees. `tasks`, `after`, `parent` and
  /// `resumes` are then ignored.
  Since<4, Boxed<JobDescription>> description = {};
  Since<4, std::vector<Secret>> secrets = {};  ///< of `description`
  /// If set, `description` may also name trees that the client has uploaded. Its `tree` has only
  /// new files, to which the peer adds those of the original tree that are not under these paths.
  Since<4, Boxed<std::vector<std::string>>> replaced_paths = {};
  Hint<4, std::string> packages = {};  ///< as in SubmitJob
};
/// To the process group of a task that runs.
struct SignalTask {
  JobId job;
  TaskId task;
  std::int32_t signal = 0;
  Since<4, SignalTarget> target = {};
};
/// For a job with pass_stdin, in order from offset 0. Answered with InputTaken. What is at an
/// offset that was taken before is passed over.
struct SendInput {
  JobId job;
  std::uint64_t offset = 0;
  std::string data;
  bool end = false;
};
/// A command inside a running attempt: its environment, folder and devices. Answered with Output
/// (of attempt 0) and ExecEnded; Taken and SignalExec go with the question's number.
struct ExecInTask {
  JobId job;
  std::optional<TaskId> task;
  std::vector<std::string> command;
  /// From its first InputTaken on it takes SendInput, of job 0, under the question's number.
  std::optional<ExecReading> reading = {};
};
/// Signal 0: the asker has lost interest; of a command it is ended, and what follows output is told
/// no more.
struct SignalExec {
  std::uint32_t question = 0;
  std::int32_t signal = 0;
};
/// What a job made and is kept. Answered with Results once it has ended and that is known.
struct AskResults {
  JobId job;
  std::optional<TaskId> task;
  bool attached = false;  ///< who asks stays with the job, and waits longer for a peer that is away
  bool so_far = false;    ///< at once, with what attempts that run have made by now
  Hint<3, std::optional<TaskRange>> tasks = {};  ///< only the files of these tasks are wanted
  /// Between peers: respond at once with the files that have a manifest, and with checkpoints.
  Hint<3, bool> only_stored = {};
  Since<4, bool> source = {};  ///< lists the submitted files instead, at once
};
/// Reads part of a file that has no `ResultFile::stored`. Answered with FilePiece.
struct FetchFile {
  JobId job;
  TaskId task;
  std::string path;
  std::uint64_t offset = 0;
  std::uint32_t size_bytes = 0;    ///< up to `piece_limit_bytes`
  Hint<4, bool> only_digest = {};  ///< requests FilePiece::digest in place of the data
};
inline constexpr std::uint32_t piece_limit_bytes = 1024 * 1024;
/// The client has these files on its disk. A peer of gpl 0.1.0 deletes them. A later peer keeps
/// them and records their `FileUse`. Answered with Done.
struct ForgetFiles {
  JobId job;
  TaskId task;
  std::vector<std::string> paths;
  Since<3, bool> only_fetched = {};            ///< by `gpl get`; otherwise `--out` delivered them
  Hint<3, std::optional<Fence>> attempt = {};  ///< files of later attempts are not meant
};

/// Nothing new is placed on this peer. Answered with Done once nothing runs there (`wait`), or at
/// once. "": the peer that is asked.
struct DrainPeer {
  std::string peer;
  bool wait = true;
  Since<4, std::string> device = {};  ///< only this card, such as "cuda:1"
};
struct ResumePeer {
  std::string peer;
  Since<4, std::string> device = {};
};
/// The peer that is asked leaves the cluster for good, and its process ends after Done. Refused
/// while it has jobs, unless these are to be ended.
struct LeaveCluster {
  bool end_jobs = false;
  Since<4, bool> force = {};  ///< even if an unfinished job loses data
};
/// What is wrong with the peer that is asked. Answered with Health.
struct AskHealth {};

/// What follows is asked by peers of each other, on behalf of their clients; each answers for what
/// is with itself alone.
///
/// The output of one attempt that ran, or runs, there, from these offsets on. Answered with Output
/// and at last AttemptOver, or Refused when its folder is not there.
struct FollowAttempt {
  Fence attempt;
  JobId job;
  TaskId task;
  std::uint64_t out_bytes = 0;
  std::uint64_t err_bytes = 0;
  bool attached = false;  ///< as in Follow
  /// The sender passes the output on to an attached client, so it counts as delivered.
  Hint<3, bool> delivers = {};
};
/// Of a tree that is whole there: its encoded manifest. Answered with TreePiece, or Refused.
struct FetchManifest {
  ContentId tree;
  std::uint64_t offset = 0;
};
/// How far a tree has come on its way to a peer.
struct Transfer {
  ContentId tree;
  std::string peer;
  std::uint64_t here_bytes = 0;
  std::uint64_t all_bytes = 0;  ///< that it lacked
};
/// A chunk of an output file.
struct ChunkLocation {
  Fence attempt;
  std::string path;
  std::uint64_t index = 0;  ///< within the file
};

/// Where the requested chunks of a job's output files are.
struct ResultChunks {
  JobId job;
  PeerId holder;                         ///< the peer that is asked relays the request to this one
  std::vector<ChunkLocation> locations;  ///< one for each chunk
  bool verify = false;                   ///< the holder checks each hash before it sends the chunk
  Since<4, bool> source = {};            ///< the paths are those of the submitted files
};

/// As many as are one bundle. Answered with ChunksAre, or Refused. A client must set `results`.
struct FetchChunks {
  std::vector<ContentId> chunks;
  Transfer transfer = {};  ///< the asker's
  Since<3, std::optional<ResultChunks>> results = {};
};

/// Answered with JobNotes.
struct AskJobNotes {
  JobId job;
};
/// A peer that is unreachable is given up, and every attempt there is lost. Answered with
/// Done.
struct ForgetPeer {
  std::string peer;  ///< its name, or its id in hex
};
/// For peers: be a second holder of a job that is being submitted, of its secrets and its tree.
/// What is missing of that is fetched from `home`. Answered with Done once it is all there, on
/// disk.
struct KeepCopy {
  RequestId request;
  PeerId home;
  std::vector<ContentId> trees;
  std::vector<Secret> secrets;
};
/// The peer that is asked takes the cluster over, whose other voters are gone for good. Answered
/// with Done, or Refused while there is a leader.
struct RecoverCluster {};
/// For peers: of a job that is to run on the asker. Answered with SecretsAre, or Refused.
struct AskSecrets {
  RequestId request;
  Since<4, bool> unseals = {};  ///< the response has one value instead: JobSpec::sealed, decrypted
};

/// Answered with TreeKept if it is kept for a job that the asker may read; else with Done.
struct AskTree {
  ContentId tree;
};
/// For peers. Answered with PartsAre.
struct AskParts {
  ContentId tree;
};
/// Who fetches these trees from the asked peer just now. Answered with Transfers.
struct AskTransfers {
  std::vector<ContentId> trees;
};
/// Of all peers that can be reached. Answered with DataSets: those that were meant.
struct AskData {
  enum class Action : std::uint8_t { list = 0, remove = 1, pin = 2, unpin = 3 };
  Action action = Action::list;
  ContentId tree;                 ///< but for a list
  Hint<4, bool> with_usage = {};  ///< for a list: each peer also measures its state directory
  /// With `remove`, instead of `tree`: the inputs of all ended jobs, unless they are pinned.
  Since<4, bool> all_unused = {};
};
/// Whether there is a Python environment in that folder. Answered with EnvironmentFound.
struct FindEnvironment {
  std::string folder;
  /// With these packages, on the asked peer. "": with any, on every peer, which offers it from now
  /// on.
  std::string packages;
  Hint<3, std::string> contents = {};  ///< PythonEnvironment::contents, with `packages`
};

/// Answered with Done, or Refused.
struct ModifyJob {
  JobId job;
  JobChange change;
};

/// A submit is not wanted any more. Answered with Done once it has made no job, or a cancelled one.
struct WithdrawJob {
  RequestId request;
};

/// What an ended job has made goes, on all peers that can be reached. Answered with Done.
struct ForgetJob {
  JobId job;
  bool everything = false;  ///< its output too, and the files that it was given
};

/// For peers: of which of these jobs are files kept there? Answered with KeptJobs.
struct AskKeptJobs {
  std::vector<JobId> jobs;
};

/// An ended attempt in a HandOver.
struct HandedAttempt {
  Fence attempt;
  std::uint64_t output_bytes = 0;  ///< of standard output and standard error
  bool has_files = false;          ///< it has a manifest
};
/// From an ephemeral worker: fetch and keep the output and all output files of these attempts.
/// Answered with Done once they are durable, or Refused.
struct HandOver {
  static constexpr FeatureLevel added_in = 3;
  static constexpr std::size_t max_attempts = 500;
  JobId job;
  std::vector<HandedAttempt> attempts;
};

/// Only for administrators. See command::SetHistoryLimits. Answered with Done or Refused.
struct SetHistoryLimits {
  static constexpr FeatureLevel added_in = 4;
  std::optional<Duration> age;
  std::optional<std::uint64_t> jobs;
};

/// See command::Requeue. Answered with Done or Refused.
struct RequeueJob {
  static constexpr FeatureLevel added_in = 4;
  JobId job;
  std::optional<TaskRange> tasks = {};
  bool holds = false;
};

struct Questions
    : Alternatives<Hello, AskChunks, PutChunks, PutManifest, CommitTree, SubmitJob, Follow, Taken,
                   WaitFor, ListJobs, AskCluster, AskExplanation, CancelJob, HoldJob, ReleaseJob,
                   RerunJob, SignalTask, SendInput, ExecInTask, SignalExec, AskResults, FetchFile,
                   ForgetFiles, DrainPeer, ResumePeer, LeaveCluster, AskHealth, FollowAttempt,
                   FetchManifest, FetchChunks, AskJobNotes, ForgetPeer, KeepCopy, AskSecrets,
                   RecoverCluster, AskTree, AskParts, AskTransfers, AskData, FindEnvironment,
                   ModifyJob, WithdrawJob, ForgetJob, AskKeptJobs, WatchRoutes, WakeService,
                   OpenTunnel, TunnelData, InviteMember, RedeemTicket, EnrolMachine, RevokeMember,
                   RotateKey, AskMembers, AskAuditTrail, AskTrustedMachines, AskGangKey, SetQuota,
                   AskUsage, AddPool, ControlPool, AskPools, AskPoolLog, HandOver, AskLoad,
                   AskResources, KeepResources, AskStatistics, RecordCheckpoint, SetHistoryLimits,
                   AskTasks, AskQueue, RequeueJob> {};
using Question = OneOf<Questions>;
struct ClientMessage {
  std::uint32_t question = 0;
  Question body;
};

struct Done {};
struct Refused {
  std::int32_t exit_code = 125;  ///< what the command should exit with
  std::string message;           ///< for a person
  std::optional<Explanation> explanation;
  /// In place of a Hello: the other peers will refuse this client too.
  Hint<3, bool> is_final = {};
  /// This peer, if its disk is full. Another one may accept the upload or the job.
  Hint<4, PeerId> full_peer = {};
};
struct TreeKept {
  ContentId tree;
};
struct InputTaken {
  std::uint64_t offset = 0;  ///< all before it has been handed to the job
};
struct ChunksMissing {
  std::vector<ContentId> chunks;
};
struct Submitted {
  JobId job;
};
struct Output {
  Position at;  ///< of the first byte of `data`
  std::string data;
  std::uint64_t skipped_bytes = 0;  ///< before it: neither head nor tail of what nobody followed
  Instant written_at = {};          ///< by its worker's clock; 0: not known
  /// The attempt has ended and all its output has been sent. This message carries no data.
  Hint<3, bool> ends_attempt = {};
};
struct TaskEnded {
  static constexpr std::size_t may_grow_beyond = 5;
  JobId job;
  TaskId task;
  AttemptId attempt;
  Outcome outcome;
  std::string peer;           ///< where it ran
  bool made_nothing = false;  ///< in any try: there is no need to ask for results
};
struct JobEnded {
  JobId job;
  std::optional<TaskId> failed_task;  ///< of lowest number
  Outcome outcome;                    ///< its, or that of the last one
};

/// The smallest number of peers that hold what any one task left. Absent if no task left any.
struct JobCopies {
  std::optional<std::uint32_t> output;
  std::optional<std::uint32_t> files;  ///< a second copy has only the files that `--out` names
};

struct JobSummary {
  static constexpr std::size_t may_grow_beyond = 25;
  JobId id;
  std::string name;
  Submitter submitter;
  std::string submitter_name;
  std::vector<std::string> command;
  std::string state;  ///< queued, held, blocked, starting, running, ended
  Instant submitted_at;
  std::optional<Instant> started_at;
  std::optional<Instant> ended_at;
  std::uint64_t tasks = 1;
  std::uint64_t waiting = 0;
  std::uint64_t running = 0;
  std::uint64_t succeeded = 0;
  std::uint64_t failed = 0;
  std::optional<Outcome> outcome;  ///< once it has ended: of the failing task of lowest number
  std::vector<std::string> where;  ///< "lab2 cuda:1"
  std::string why;                 ///< it waits: in a few words
  std::uint64_t position = 0;      ///< in the queue, from 1; 0: not queued
  std::uint64_t kept_files = 0;    ///< made and not fetched
  std::uint64_t kept_bytes = 0;
  std::optional<Instant> kept_until;
  std::uint64_t left_out_bytes = 0;           ///< of its output, which were not kept
  bool client_gone = false;                   ///< it was attached and is no more
  std::optional<JobDescription> description;  ///< with `details`
  std::vector<TaskRange> failed_tasks;        ///< of an array: the first few, with `details` 10,000
  std::uint64_t cancelled = 0;                ///< tasks: they are not among those that failed
  std::string checkpoint;                     ///< "saved 3m ago, on lab1 and lab2"
  bool is_own = false;                        ///< the asker's; told in a JobList
  Hint<3, JobStatus> status = {};             ///< read it with `status_of` (status_fields.h)
  Hint<3, std::string> user = {};  ///< the name that a submitter with a client key reported
  Hint<3, std::optional<JobCopies>> copies = {};
  /// The cluster's level when the job was submitted; 0 if that was below 3.
  Hint<3, FeatureLevel> submitted_at_level = {};
  Hint<3, Boxed<ServiceSummary>> service = {};
  /// The places where it kept failing although it works elsewhere.
  Hint<4, std::vector<FailingPlace>> failing_places = {};
  Hint<4, JobId> build = {};         ///< the latest job that builds or built its locked environment
  Hint<4, std::string> folder = {};  ///< JobSpec::folder, in a JobList, if the client may read it
  Hint<4, bool> is_call = {};        ///< of a Python function; in a JobList
  Hint<4, Boxed<RunRecord>> record = {};  ///< only together with `description`
};
struct JobList {
  std::vector<JobSummary> jobs;
  bool last = true;  ///< else another one follows
};
/// `given_up`: being removed after `gpl peers forget`. `unknown`: the sender is gpl 0.1.0.
enum class PeerState { unknown, up, unreachable, given_up, draining, drained };
struct PeerSummary {
  static constexpr std::size_t may_grow_beyond = 8;
  PeerId id;
  PeerView view;
  std::string state;  ///< up, unreachable, given up, draining, drained
  Instant up_at;
  int cpus_lent = 0;
  std::uint64_t memory_lent_bytes = 0;
  std::string part;                          ///< in the consensus: leader, voter, learner; "" none
  std::string address;                       ///< where the asked peer reaches it; "": it does not
  Hint<3, std::string> version = {};         ///< of its gpl; "": not known
  Hint<3, FeatureLevel> feature_level = {};  ///< the highest that it lets the cluster move to
  Hint<3, std::string> keeper_version = {};  ///< "": not known
  Hint<3, PeerState> status = {};            ///< read it with `state_of` (status_fields.h)
  Hint<3, bool> is_ephemeral = {};
};
struct ClusterStatus {
  static constexpr std::size_t may_grow_beyond = 9;
  std::string cluster;  ///< its short id; "" none yet
  std::string leader;
  std::uint32_t voters = 0;
  std::uint32_t can_lose = 0;  ///< so many machines without losing anything
  std::vector<PeerSummary> peers;
  std::vector<JobSummary> active;      ///< running first, then the queue; not all of a long one
  std::uint64_t more_active = 0;       ///< that are not listed
  std::vector<JobSummary> ended;       ///< the most recent ones
  bool unprotected = false;            ///< two peers, and the second does not keep up with the log
  std::uint64_t submitted_lately = 0;  ///< jobs, in the last minute
  std::uint64_t ended_lately = 0;
  std::uint64_t more_ended = 0;               ///< that are not listed
  Hint<3, FeatureLevel> feature_level = {};   ///< of the cluster
  Hint<4, std::uint64_t> single_copies = {};  ///< items that should have two holders and have one
  Hint<4, bool> cannot_recover = {};  ///< the client may not run `gpl peers recover` on this peer
  Hint<4, HistoryLimits> history = {};
  /// The peer has reached no leader since it started, so any job or peer may be missing here.
  Hint<5, bool> is_incomplete = {};
  Hint<5, bool> was_restored = {};  ///< lately, from a backup; only for administrators
};
struct Explained {
  Explanation explanation;
};
struct ExecEnded {
  Outcome outcome;
};
/// Whether a client has downloaded an output file. A later use replaces an earlier one.
enum class FileUse : std::uint8_t { none = 0, fetched = 1, delivered = 2 };

/// What a manifest or a checkpoint records about an output file.
struct StoredFile {
  std::string content;          ///< the hashes of a file's chunks, concatenated, or a link's target
  std::vector<PeerId> holders;  ///< the peers that can send it; none if it is `unavailable`
  FileUse use = FileUse::none;
  bool is_declared = false;  ///< the job's `--out` names it
  bool is_from_checkpoint = false;
  std::string unavailable = {};  ///< the reason, to follow the path in a sentence
};

/// Tasks of which some or all output files cannot be returned.
struct MissingFiles {
  enum class Cause : std::uint8_t {
    unreachable = 0,  ///< their only holder may come back
    lost = 1,         ///< their only holder has left the cluster
    deleted = 2,      ///< they expired, were forgotten, or made room on a full disk
    damaged = 3,
    unverified = 4,   ///< they are listed, but the machine restarted before they were on disk
    left_out = 5,     ///< gpl could not collect them
    interrupted = 6,  ///< the tasks never finished, and their machine does not respond
  };
  std::vector<TaskRange> tasks;
  Cause cause = Cause::lost;
  std::string message;  ///< empty if the files are listed, each with `StoredFile::unavailable`
  std::optional<Fence> attempt = {};  ///< if the attempt's own manifest records the problem
  friend bool operator==(const MissingFiles&, const MissingFiles&) = default;
};

struct ResultFile {
  static constexpr std::size_t may_grow_beyond = 7;
  TaskId task;
  std::string path;
  std::uint64_t size_bytes = 0;
  std::uint32_t mode = 0;
  std::int64_t mtime_ns = 0;
  bool is_link = false;
  bool is_folder = false;
  Fence attempt{};  ///< that made it
  /// Absent if its attempt is still running, or was collected by gpl 0.1.0.
  Hint<3, std::optional<StoredFile>> stored = {};
  /// An earlier attempt also wrote this path, which the job's checkpoint does not carry over.
  Hint<4, bool> was_restarted = {};
  /// For clients: the `task_directory` of a grid's task. Requests still name the file by `path`.
  Hint<4, std::string> directory = {};

  /// Where a download puts the file, relative to its target.
  std::string local_path() const { return directory->empty() ? path : *directory + "/" + path; }
};
struct Results {
  std::vector<ResultFile> files;
  std::optional<Instant> kept_until;
  std::string lacking = {};  ///< for a person: why these may not be all
  Hint<3, std::vector<MissingFiles>> missing = {};
  Hint<3, bool> has_more = {};  ///< another Results follows; only the last has more than `files`
};
struct FilePiece {
  std::string data;             ///< a link: its target
  bool last = false;            ///< the file ends with it
  std::int64_t changed_ns = 0;  ///< the file, as seen after reading: a job may still write it
  std::uint64_t inode = 0;
  Hint<4, ContentId> digest = {};  ///< of the data, which is then left out
};

using HealthRow = Finding;
struct Health {
  std::vector<HealthRow> rows;
};

/// The attempt is over, and all of its output that is kept has been told. Without an outcome: it is
/// not known here.
struct AttemptOver {
  std::optional<Outcome> outcome;
  std::optional<Instant> started_at;
};
struct TreePiece {
  std::string data;
  bool last = false;
};
struct ChunksAre {
  std::string bundle;  ///< artifact::Bundle
  /// For `FetchChunks::results`: the ascending positions of the chunks that are missing or damaged.
  /// The bundle has the others, in order.
  Hint<3, std::vector<std::uint32_t>> unreadable = {};
};
/// What the asked peer knows of a job and the cluster's state does not say.
struct JobNotes {
  static constexpr std::size_t may_grow_beyond = 8;
  std::uint64_t kept_files = 0;  ///< made and not fetched
  std::uint64_t kept_bytes = 0;
  std::optional<Instant> kept_until;
  std::uint64_t left_out_bytes = 0;   ///< of its output, which were not kept
  bool client_gone = false;           ///< it was attached and is no more
  std::optional<Instant> started_at;  ///< of the last attempt that is known there
  bool has_output = false;            ///< or may have: its keeper has not told yet
  bool ran = false;                   ///< there, whatever it made; or may have
  std::string unsaved = {};           ///< why its last checkpoint there was not saved
  Hint<3, bool> stores_files = {};    ///< the peer has a manifest of the job's output files
  Hint<3, std::vector<ReplicaHealth>> replicas = {};
};

/// There is no answer now, and nothing final was said: the same is to be asked again in a moment.
/// Whatever is put off or was lost on the way ends so; a client's session does the asking.
struct Again {
  std::string why;  ///< for a person who waits long; "": for no reason of interest
};
struct SecretsAre {
  std::vector<Secret> secrets;
};

/// The parts of a tree are its chunks, each once and in order, cut into bundles that are as full as
/// can be.
struct PartsAre {
  bool whole = false;
  std::string
      parts;  ///< of one that is on its way there, a byte each: '-' not, '>' coming, '+' there
};
struct Transfers {
  std::vector<Transfer> transfers;
};
struct HeldData {
  DataSet set;
  std::string peer;
  Instant used_at;
  bool pinned = false;
};
/// The space that a peer's state directory takes on its disk.
struct DiskUsage {
  std::string peer;
  std::uint64_t inputs_bytes = 0;  ///< trees and checkpoints, stored and unpacked
  std::uint64_t jobs_bytes = 0;    ///< private copies, and the output and files of ended attempts
  std::uint64_t copies_bytes = 0;  ///< second copies of other peers' results
  std::uint64_t other_bytes = 0;
  std::uint64_t free_bytes = 0;
  bool is_complete = true;  ///< otherwise measuring took too long, and the sizes are lower bounds
  std::uint64_t caches_bytes = 0;  ///< the cache directories of jobs
};
struct DataSets {
  std::vector<HeldData> held;
  std::vector<std::string> problems;  ///< for a person: what was not done, and why
  Hint<4, std::vector<DiskUsage>> usage = {};
};
struct EnvironmentFound {
  std::string peer;        ///< the id of one that has it; "": none
  bool is_askers = false;  ///< machine
};
struct KeptJobs {
  std::vector<JobId> jobs;
};

/// Precedes the last response to LeaveCluster.
struct HandingOver {
  static constexpr FeatureLevel added_in = 4;
  std::uint64_t items = 0;        ///< that other peers still have to copy
  std::vector<std::string> lost;  ///< what they could not copy, and is deleted next
};

struct TaskReport {
  static constexpr FeatureLevel added_in = 4;
  /// For a client, one for each task, ascending. For a peer, one for each file that was read, and
  /// one with `is_running` for each attempt that has started.
  std::vector<TaskRow> rows;
  Boxed<Results> listing = {};  ///< for a peer: the matching files, and one other of each attempt
};

struct Answers
    : Alternatives<Hello, Done, Refused, ChunksMissing, TreeKept, Submitted, Output, TaskEnded,
                   JobEnded, JobList, ClusterStatus, Explained, InputTaken, ExecEnded, Results,
                   FilePiece, Health, AttemptOver, TreePiece, ChunksAre, JobNotes, Again,
                   SecretsAre, PartsAre, Transfers, DataSets, EnvironmentFound, KeptJobs, Routes,
                   TunnelData, Invited, Members, AuditTrail, TrustedMachines, UsageReport, Pools,
                   PoolText, ClusterLoad, JobResources, QueueStatistics, HandingOver, TaskReport,
                   QueuePage> {};
using Answer = OneOf<Answers>;
struct PeerMessage {
  std::uint32_t question = 0;
  Answer body;
};

}  // namespace gpl::wire

extern template class gpl::OneOf<gpl::wire::Questions>;
extern template class gpl::OneOf<gpl::wire::Answers>;
