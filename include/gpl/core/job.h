#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "gpl/core/added.h"
#include "gpl/core/id.h"
#include "gpl/core/job_shape.h"
#include "gpl/core/job_spec.h"
#include "gpl/core/members.h"
#include "gpl/core/requirement.h"
#include "gpl/core/result.h"
#include "gpl/core/submitter.h"
#include "gpl/core/time.h"

namespace gpl {

/// What becomes of an attempt whose peer is out of reach.
enum class OnLoss : std::uint8_t {
  wait = 0,     ///< it goes on; its fate is settled when the peer is back or given up
  retry = 1,    ///< it runs under a lease, and is started elsewhere once that is over
  fail = 2,     ///< the job ends
  restart = 3,  ///< like `wait`, but the task runs again once its processes are known to be gone
};

enum class After : std::uint8_t {
  ok = 0,
  any = 1,
  fail = 2,
  /// Each task waits for the success of the task with its number (Slurm's aftercorr). A task
  /// without such a counterpart waits for the success of the whole job.
  each = 3,
  start = 4,  ///< the other job has started or ended (Slurm's after)
};

struct Dependency {
  JobId job;
  After after = After::ok;  ///< how that one must have ended
  friend bool operator==(const Dependency&, const Dependency&) = default;
};

/// A service for which a job gets a local address (`--service`).
struct ServiceUse {
  static constexpr std::size_t max_count = 16;
  std::string name;
  /// The owner at submission. The job never reaches another user's service of that name.
  Submitter owner = {};
  friend bool operator==(const ServiceUse&, const ServiceUse&) = default;
};

/// The files from which `gpl rerun --resume` continues.
enum class Generation : std::uint8_t {
  latest = 0,
  previous = 1,
  unsaved = 2,  ///< the latest, with the newer files that the job's machine still has
};

/// What the line of a task stands for.
enum class LineUse : std::uint8_t {
  argument = 0,  ///< --each-line
  file = 1,      ///< --each-file: a relative path in the data set of kind `task_files`
  chunk = 2,     ///< --chunk: FIRST-LAST
};

/// Where the program is that waits for a function call. See call_grants.h.
enum class CallerSite : std::uint8_t {
  none = 0,    ///< not a call, or one that cannot wait on a worker
  home = 1,    ///< on the machine of the job's home peer
  remote = 2,  ///< on another machine
};

/// A folder of a job that outlives its attempts.
struct CheckpointWish {
  static constexpr std::uint64_t most_tasks = 1000;  ///< the state has a row for each
  std::string folder;                                ///< relative to the job's
  Duration every = seconds(300);
  Added<JobId> rerun_of = {};  ///< the job that this one repeats
  /// Each task starts from its newest checkpoint along the chain of `rerun_of`.
  Added<bool> resumes = {};
  /// Another job's files fill the directory at the start. The peer that admits the job sets it.
  Added<bool> is_given = {};
  /// `folder` is a glob or ".". A checkpoint then has only the matching files that the job changed.
  Added<bool> is_pattern = {};
  Added<Generation> generation = {};  ///< requires `resumes`
  /// Appended to the command of an attempt that starts from a checkpoint.
  Added<std::vector<std::string>> resume_arguments = {};

  friend bool operator==(const CheckpointWish&, const CheckpointWish&) = default;
};

/// What a person may change of a job that has not ended; nothing: it stays.
struct JobChange {
  std::optional<std::int32_t> priority;
  std::optional<Duration> time_limit;  ///< 0: none
  std::optional<std::string> name;
  Added<std::optional<std::uint32_t>> replicas = {};    ///< only for a service
  Added<std::optional<std::uint64_t>> task_limit = {};  ///< Array::limit; 0: none
  // Only for a held job with GPUs, of which no task is assigned:
  Added<std::optional<int>> gpus = {};
  Added<std::optional<std::uint64_t>> gpu_memory_bytes = {};
  Added<std::optional<bool>> is_awaited = {};  ///< see JobRecord; excludes any other change

  friend bool operator==(const JobChange&, const JobChange&) = default;
};

/// A job as the cluster knows it, from its submit on. Only a JobChange makes another of it.
struct JobDescription {  // NOLINT(clang-analyzer-optin.performance.Padding): in encoding order
  static constexpr std::size_t max_submitted_by_bytes = 128;
  static constexpr std::size_t max_notify_bytes = 4096;
  JobSpec spec;
  Requirement requirement;
  JobShape shape;
  ContentId tree;  ///< the files that it runs on
  OnLoss on_loss = OnLoss::wait;
  Duration lease = seconds(180);       ///< with OnLoss::retry
  std::uint32_t retries = 0;           ///< of a task, after an outcome other than exit code 0
  std::vector<std::int32_t> retry_on;  ///< only after these exit statuses; empty: all but 0
  std::optional<std::uint64_t> max_failures;  ///< once so many tasks have failed the rest is ended
  bool has_lines = false;                     ///< of an array: `tree` has a line for each task
  std::int32_t priority = 0;                  ///< higher first
  std::vector<Dependency> after;
  bool held = false;           ///< not placed before it is released
  bool allow_pending = false;  ///< not refused although no known peer could run it
  Boxed<CheckpointWish> checkpoint = {};
  /// The submitter's name, for listings. The peer that admits the job sets it.
  Added<std::string> submitted_by = {};
  Added<std::vector<ServiceUse>> services = {};
  Added<std::string> notify = {};  ///< a shell command that is queued when the job ends
  Added<JobId> notifies = {};      ///< set in the job that runs that command; never by a client
  /// It uses only idle capacity, ignores caps, and is requeued when a regular job needs the room.
  Added<bool> preemptible = {};
  /// It may be assigned ahead although the loss of that machine would not queue it again.
  Added<bool> assigns_ahead = {};
  /// The job that submitted this one, and may be waiting for it. It affects only placement.
  Added<JobId> parent = {};
  /// An attempt whose GPUs are idle for this long is stopped if another job waits for them.
  Added<std::optional<Duration>> gpu_idle_limit = {};
  /// Set in a job that builds the locked environment of this other job; never by a client.
  Added<JobId> builds_for = {};
  Added<TaskId> parent_task = {};      ///< the task of `parent` that made this function call
  Added<LineUse> line_use = {};        ///< requires `has_lines`
  Added<JobId> continues = {};         ///< the array of which this job repeats some tasks
  Added<CallerSite> caller_site = {};  ///< set by the peer that admits the job
  Added<JobId> sweep = {};             ///< the first job of the sweep that this one continues
  friend bool operator==(const JobDescription&, const JobDescription&) = default;
};

inline bool is_notification(const JobDescription& job) { return !job.notifies.is_default(); }
inline bool is_build(const JobDescription& job) { return !job.builds_for.is_default(); }
/// Whether it has --nodes. It is then either a single gang or a gang array.
inline bool is_gang(const JobDescription& job) { return gang_of(job.shape) != nullptr; }
inline bool is_single_gang(const JobDescription& job) {
  return std::holds_alternative<Gang>(job.shape);
}
inline bool is_gang_array(const JobDescription& job) {
  return is_gang(job) && !is_single_gang(job);
}
/// Returns node 0 of the gang to which `id` belongs, or `id` itself in any other job.
inline TaskId first_node_of(const JobDescription& job, TaskId id) {
  return is_single_gang(job) ? TaskId{} : array_task_of(id);
}
inline bool is_service(const JobDescription& job) {
  return std::holds_alternative<Service>(job.shape);
}
/// Returns null for any other kind of job.
inline const ServiceOptions* service_of(const JobDescription& job) {
  return is_service(job) ? std::get<Service>(job.shape).options->get() : nullptr;
}
/// Requires a service.
inline std::uint32_t replicas_of(const JobDescription& job) {
  return std::get<Service>(job.shape).replicas;
}
/// Its output and its files are with whichever peers ran its tasks.
inline bool is_spread(const JobDescription& job) {
  return !std::holds_alternative<Single>(job.shape);
}

/// All that it carries, each once: its data sets, which other jobs share, and last its own tree.
std::vector<ContentId> trees_of(const JobDescription& job);
/// Of its first data set of that kind; "": it has none.
ContentId tree_of(const JobDescription& job, DataSet::Kind kind);

/// The jobs whose files the input needs. A job may appear more than once.
std::vector<JobId> jobs_of(const JobInput& input);
/// Makes the job wait for the end of those that its inputs need, unless it depends on them already.
void depend_on_inputs(JobDescription& job);

/// Of an array only these tasks, to be run again. They still see the whole array in
/// SLURM_ARRAY_TASK_*: they may share work out by that. Code::not_found where it has none of them.
Status narrow_to(JobDescription& job, const std::vector<TaskRange>& tasks);
/// What is needed of a job that has ended, to list it and to find its output and files. Valid if
/// the job's own is.
JobDescription abridged(const JobDescription& job);
inline constexpr std::size_t most_dependencies = 1024;

/// Whether the description makes sense by itself: Code::invalid names the field and the value.
Status validate(const JobDescription& description);
/// Code::invalid unless it is from 1 second to 365 days.
Status validate_gpu_idle_limit(Duration limit);

}  // namespace gpl
