#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "gpl/core/added.h"
#include "gpl/core/attempt.h"
#include "gpl/core/explain.h"
#include "gpl/core/failure_history.h"
#include "gpl/core/finding.h"
#include "gpl/core/id.h"
#include "gpl/core/job.h"
#include "gpl/core/job_oversight.h"
#include "gpl/core/job_status.h"
#include "gpl/core/members.h"
#include "gpl/core/peer_view.h"
#include "gpl/core/run_record.h"
#include "gpl/core/time.h"
#include "gpl/wire/load_message.h"
#include "gpl/wire/result_message.h"
#include "gpl/wire/service_message.h"
#include "gpl/wire/task_message.h"

/// The status of jobs, peers and the cluster.
namespace gpl::wire {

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
  Added<Boxed<JobFilter>> filter = {};
  Added<bool> records = {};  ///< with `details`: also JobSummary::record
};
/// Answered with ClusterStatus.
struct AskCluster {};
/// Why a job waits, or would. Answered with Explained.
struct AskExplanation {
  std::optional<JobId> job;
  Requirement requirement;                         ///< without a job
  Added<std::optional<Duration>> time_limit = {};  ///< without a job
  Added<bool> estimates_start = {};                ///< with a job: requests Explanation::start
  /// Without a job: whether it would be. If this is absent, rules and quotas' defaults are ignored.
  Added<std::optional<bool>> is_preemptible = {};
};
/// What is wrong with the peer that is asked. Answered with Health.
struct AskHealth {};

/// Answered with JobNotes.
struct AskJobNotes {
  JobId job;
};

/// The smallest number of peers that hold what any one task left. Absent if no task left any.
struct JobCopies {
  std::optional<std::uint32_t> output;
  std::optional<std::uint32_t> files;  ///< only complete copies count
};

struct JobSummary {
  JobId id;
  std::string name;
  Submitter submitter;
  std::string submitter_name;
  std::vector<std::string> command;
  JobStatus status;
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
  Added<std::string> user = {};  ///< the name that a submitter with a client key reported
  Added<std::optional<JobCopies>> copies = {};
  Added<bool> has_no_rows = {};  ///< as in JobRules
  Added<Boxed<ServiceSummary>> service = {};
  /// The places where it kept failing although it works elsewhere.
  Added<std::vector<FailingPlace>> failing_places = {};
  Added<JobId> build = {};         ///< the latest job that builds or built its locked environment
  Added<std::string> folder = {};  ///< JobSpec::folder, in a JobList, if the client may read it
  Added<bool> is_call = {};        ///< of a Python function; in a JobList
  Added<Boxed<RunRecord>> record = {};   ///< only together with `description`
  Added<std::string> save_failure = {};  ///< why the last checkpoint was not saved
  Added<Boxed<JobOversight>> oversight = {};
  Added<JobId> sweep = {};           ///< as in JobDescription
  Added<std::uint64_t> pruned = {};  ///< those of `cancelled` with Cancelled::is_pruned
};
/// The first job of the job's sweep, which may be the job itself.
inline JobId sweep_of(const JobSummary& job) {
  return job.sweep.is_default() ? job.id : *job.sweep;
}
struct JobList {
  std::vector<JobSummary> jobs;
  bool last = true;  ///< else another one follows
};
inline bool has_ended(const JobSummary& job) { return job.status.state == JobState::ended; }

/// `given_up`: being removed after `gpl peers forget`.
enum class PeerState { up, unreachable, given_up, draining, drained };
/// The state's name in tables and in JSON.
inline std::string name_of(PeerState state) {
  return state == PeerState::given_up ? "given up" : std::string(enumerator_name(state));
}
struct PeerSummary {
  PeerId id;
  PeerView view;
  PeerState state = PeerState::up;
  Instant up_at;
  int cpus_lent = 0;
  std::uint64_t memory_lent_bytes = 0;
  std::string part;                        ///< in the consensus: leader, voter, learner; "" none
  std::string address;                     ///< where the asked peer reaches it; "": it does not
  Added<std::string> version = {};         ///< of its gpl; "": not known
  Added<std::string> keeper_version = {};  ///< of its oldest keeper; "": not known
  Added<bool> is_ephemeral = {};
};
inline bool is_reachable(const PeerSummary& peer) {
  return peer.state != PeerState::unreachable && peer.state != PeerState::given_up;
}
struct ClusterStatus {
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
  std::uint64_t more_ended = 0;             ///< that are not listed
  Added<std::uint64_t> single_copies = {};  ///< items that should have two holders and have one
  Added<bool> cannot_recover = {};  ///< the client may not run `gpl peers recover` on this peer
  Added<HistoryLimits> history = {};
  /// The peer has reached no leader since it started, so any job or peer may be missing here.
  Added<bool> is_incomplete = {};
  Added<bool> was_restored = {};  ///< lately, from a backup; only for administrators
};
struct Explained {
  Explanation explanation;
};

using HealthRow = Finding;
struct Health {
  std::vector<HealthRow> rows;
};
/// What the asked peer knows of a job and the cluster's state does not say.
struct JobNotes {
  std::uint64_t kept_files = 0;  ///< made and not fetched
  std::uint64_t kept_bytes = 0;
  std::optional<Instant> kept_until;
  std::uint64_t left_out_bytes = 0;   ///< of its output, which were not kept
  bool client_gone = false;           ///< it was attached and is no more
  std::optional<Instant> started_at;  ///< of the last attempt that is known there
  bool has_output = false;            ///< or may have: its keeper has not told yet
  bool ran = false;                   ///< there, whatever it made; or may have
  std::string unsaved = {};           ///< why its last checkpoint there was not saved
  Added<bool> stores_files = {};      ///< the peer has a manifest of the job's output files
  Added<std::vector<ReplicaHealth>> replicas = {};
  Added<bool> has_caller = {};  ///< a client is connected there with Follow::is_caller
};

struct TaskReport {
  /// For a client, one for each task, ascending. For a peer, one for each file that was read, and
  /// one with `is_running` for each attempt that has started.
  std::vector<TaskRow> rows;
  Boxed<Results> listing = {};  ///< for a peer: the matching files, and one other of each attempt
};

}  // namespace gpl::wire
