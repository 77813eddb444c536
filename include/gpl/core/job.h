#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "gpl/core/feature_level.h"
#include "gpl/core/id.h"
#include "gpl/core/members.h"
#include "gpl/core/requirement.h"
#include "gpl/core/result.h"
#include "gpl/core/time.h"

namespace gpl {

struct EnvironmentVariable {
  std::string name;
  std::string value;
  friend bool operator==(const EnvironmentVariable&, const EnvironmentVariable&) = default;
};

/// Where a job's command runs.
enum class StagingMode {
  copy,  ///< in a private copy of the submitter's directory
  none,  ///< in the same path on the worker (--no-stage): a shared file system
};

struct TerminalSize {
  std::uint32_t rows = 24;
  std::uint32_t columns = 80;

  friend bool operator==(const TerminalSize&, const TerminalSize&) = default;
};

/// An output file or directory of an earlier job (`--data JOB:PATH`). The worker fetches it from
/// the peers that hold it, and stages it with the job's own files.
struct JobInput {
  static constexpr std::size_t max_count = 100;        ///< inputs of one job
  static constexpr std::size_t max_path_bytes = 4096;  ///< of `path`, and of `name`
  JobId job;                                           ///< must be among JobDescription::after
  std::string path;                                    ///< relative to that job's directory
  std::string name;  ///< where it appears, relative to this job's directory
  Since<4, std::optional<TaskRange>> tasks = {};  ///< only the files of these tasks
  friend bool operator==(const JobInput&, const JobInput&) = default;
};

/// A file or directory that the job's machine must have already (`--worker-data`).
struct WorkerData {
  static constexpr std::size_t max_count = 32;         ///< of one job
  static constexpr std::size_t max_path_bytes = 1023;  ///< of `path`, and of `name`
  std::string path;                                    ///< absolute
  std::string name;  ///< of a symbolic link to it in the job's tree; "": there is none
  friend bool operator==(const WorkerData&, const WorkerData&) = default;
};

/// The values of the Slurm options with these names. They only appear in listings.
struct BatchLabels {
  static constexpr std::size_t max_bytes = 1024;  ///< of each
  std::string partition = {};
  std::string account = {};
  std::string qos = {};
  std::string comment = {};
  friend bool operator==(const BatchLabels&, const BatchLabels&) = default;
};

/// Whether a batch script may be stopped and queued again under its job number.
enum class RequeuePolicy : std::uint8_t {
  unsupported = 0,  ///< the client, the cluster or the keeper is older than level 4
  allowed = 1,
  refused = 2,  ///< --no-requeue
};

/// The settings of a Slurm batch script that gpl has no options for. The script itself is in the
/// job's tree. `JobSpec::command` holds its name and arguments.
struct BatchScript {
  static constexpr std::uint32_t max_tasks = 65536;
  std::string directory;    ///< --chdir: relative to the job's directory, or absolute
  std::string output;       ///< --output: a file name pattern, relative to `directory`, or absolute
  std::string error;        ///< --error, likewise. If it is empty, stderr goes to `output`
  bool appends = false;     ///< --open-mode=append
  std::uint32_t tasks = 1;  ///< on all nodes together
  std::uint32_t cpus_per_task = 1;
  std::uint32_t gpus_per_task = 0;  ///< 0: every task sees all GPUs of its node
  /// The job follows Slurm's conventions, as one from the commands of gpl-slurm(1) does.
  Since<4, bool> is_in_place = {};
  Since<4, std::string> input = {};  ///< --input: a file name pattern, like `output`
  Hint<4, BatchLabels> labels = {};
  Hint<4, RequeuePolicy> requeue = {};
  Since<4, std::optional<Instant>> begin = {};  ///< --begin, by the leader's clock
  /// It depends on the end of its owner's earlier jobs with the same name.
  Since<4, bool> is_singleton = {};
  /// Identifies JobSpec::folder on the submitter's machine. A machine on which that path is another
  /// directory refuses the job. See probe/directory_identity.h.
  Since<4, std::string> shared_directory = {};
  /// Its variables stand for directives that the srun of gpl 0.2.0 would ignore.
  Since<4, bool> has_newer_steps = {};
  friend bool operator==(const BatchScript&, const BatchScript&) = default;
};

/// The TCP port that a job's command gets in {port}, PORT and GPL_PORT.
struct JobPort {
  std::uint16_t number = 0;  ///< used if it is free on the worker; 0: the worker chooses
  bool is_fixed = false;     ///< the job cannot start with another number
  friend bool operator==(const JobPort&, const JobPort&) = default;
};

/// What the runner of a function job must support. Earlier keepers have only `plain`.
enum class CallFormat : std::uint8_t {
  plain = 0,
  packed = 1,  ///< arguments with out-of-band buffers, in shared memory, or from other calls
  actor = 2,   ///< also, its one call constructs an object and serves method calls on a socket
  /// Packed, and large values of its one call pass through a socket like an actor's.
  streamed = 3,
};
template <>
inline constexpr AddedEnumerator<CallFormat> added<CallFormat::streamed> = {4, CallFormat::packed};

/// The processes of a batch script's job that receive a signal.
enum class SignalTarget : std::uint8_t {
  usual = 0,  ///< as in any other job
  batch_shell = 1,
  steps = 2,  ///< the tasks that srun has started, on all nodes
  full = 3,   ///< the steps, the batch shell and its children
};

/// How a job is stopped at its time limit, by preemption and by a hand-back.
struct StopOptions {
  static constexpr Duration max_grace = seconds(3600);
  static constexpr Duration max_lead = seconds(86400);
  std::optional<Duration> grace;  ///< between SIGTERM and SIGKILL; unset: KeepingTimes::grace
  std::int32_t signal = 0;        ///< is sent before SIGTERM, by its number on Linux; 0: none
  Duration lead;                  ///< between `signal` and SIGTERM
  SignalTarget target = {};
  friend bool operator==(const StopOptions&, const StopOptions&) = default;
};

/// What a submitter asks for: the options of `gpl run`, and the keys of a job file. All strings are
/// bytes as the submitter gave them.
struct JobSpec {  // NOLINT(clang-analyzer-optin.performance.Padding): the order is the format
  std::vector<std::string> command;      ///< argv; command[0] is looked up on the job's PATH
  std::string name;                      ///< for listings; empty: none
  std::vector<EnvironmentVariable> env;  ///< set in this order, so the last of equal names counts
  std::vector<std::string> stage;        ///< taken although ignore rules leave them out
  StagingMode staging = StagingMode::copy;
  std::string folder;  ///< the submitter's, absolute: with StagingMode::none it runs there
  std::vector<std::string> outputs;    ///< patterns of results to bring back, relative to the copy
  bool pass_stdin = false;             ///< else the job reads end of file
  std::vector<std::string> secrets;    ///< names of variables whose values travel outside of this
  std::optional<Duration> time_limit;  ///< of running, not of waiting
  /// It calls a Python function, and `command` only says which: the calls (gpl-protocol(7),
  /// FUNCTIONS), or "" where they are in its data set of arguments.
  std::optional<std::string> calls = {};
  /// It has a terminal, at first of this size; its input is as attempt/terminal.h says.
  std::optional<TerminalSize> terminal = {};
  std::vector<std::string> data = {};  ///< each --data, for who takes the files anew
  /// The worker adds these to the job's tree, so a keeper never sees them.
  Since<3, std::vector<JobInput>> inputs = {};
  /// The submitter's umask, at most 0777. Without it the job inherits the keeper's.
  Hint<3, std::optional<std::uint32_t>> umask = {};
  Since<3, Boxed<BatchScript>> batch = {};
  /// The command is too long for the log. It is in the job's tree, and `command` is its beginning.
  Since<3, bool> has_long_command = {};
  /// A task whose --each-line line is empty succeeds without running the command. This is set only
  /// if the blank lines would need more gaps than an array can have.
  Since<3, bool> skips_empty_lines = {};
  Since<3, std::optional<JobPort>> port = {};  ///< set for services and for --forward
  Since<3, CallFormat> call_format = {};       ///< requires `calls`
  Since<4, Boxed<StopOptions>> stop = {};
  /// The values of `env` and `calls`, which are then empty, encrypted to a LogKey. The peer that
  /// admits the job sets it. Clients and keepers never see it.
  Since<4, std::string> sealed = {};
  /// A development session: it runs an sshd on its `port`, and `command` is only for listings.
  Since<4, bool> is_session = {};
  Since<4, Boxed<std::vector<WorkerData>>> worker_data = {};
  /// For each entry of PYTHONPATH in `env`, its copy in the job's directory. See gpl-protocol(7).
  Hint<4, Boxed<std::string>> python_path = {};
  /// Its calls use a feature that the runners of earlier keepers would ignore. Requires `calls`.
  Since<4, bool> has_newer_calls = {};
  friend bool operator==(const JobSpec&, const JobSpec&) = default;
};

inline std::span<const WorkerData> worker_data_of(const JobSpec& spec) {
  if (!*spec.worker_data) return {};
  return **spec.worker_data;
}

inline bool needs_shared_directory(const JobSpec& spec) {
  return *spec.batch && !(*spec.batch)->shared_directory->empty();
}
/// Whether the job tries machines in turn until one has its files.
inline bool needs_files_on_worker(const JobSpec& spec) {
  return !worker_data_of(spec).empty() || needs_shared_directory(spec);
}
inline std::optional<Instant> begin_time_of(const JobSpec& spec) {
  return *spec.batch ? *(*spec.batch)->begin : std::nullopt;
}

/// Whether a path in a job's directory holds return values, which are not the user's own files.
inline bool is_value_path(std::string_view path) {
  return path == ".gpl/values" || path.starts_with(".gpl/values/");
}
/// Such an input joins the arguments of a function instead of the job's directory.
inline bool is_value_input(const JobSpec& spec, const JobInput& input) {
  return *spec.call_format != CallFormat::plain && is_value_path(input.name);
}
inline bool is_actor(const JobSpec& spec) { return *spec.call_format == CallFormat::actor; }
/// Whether the program that submitted the job connects to a socket of its attempt.
inline bool has_caller_socket(const JobSpec& spec) {
  return is_actor(spec) || *spec.call_format == CallFormat::streamed;
}

inline constexpr std::size_t most_inline_calls_bytes = 8192;

/// Whether the spec can be run at all, anywhere: Code::invalid names the field and the value.
/// Lengths are not judged, since only the worker's kernel knows its limit.
Status validate(const JobSpec& spec);

/// Who submitted: the client key, or else a user of a peer.
struct Submitter {
  std::string client;  ///< id of the client key; "": (peer, uid)
  PeerId peer;
  std::uint32_t uid = 0;
  /// The member whom the admitting peer authenticated; "" for the shared key and local accounts.
  Hint<3, std::string> person = {};
  /// The name of `uid`, if `peer` is a system worker that shares its accounts and vouches for it.
  Hint<4, std::string> account = {};
  friend auto operator<=>(const Submitter&, const Submitter&) = default;
};

/// One task.
struct Single {
  friend bool operator==(const Single&, const Single&) = default;
};
/// Evenly spaced decimal numbers, in units of their last decimal place.
struct GridRange {
  static constexpr std::uint32_t max_digits = 18;
  static constexpr std::int64_t max_magnitude = 999'999'999'999'999'999;
  std::int64_t first = 0;
  std::int64_t step = 1;
  std::uint64_t count = 1;
  std::uint32_t decimals = 0;
  std::uint32_t width = 0;  ///< zeros pad the integer part to this many digits
  friend bool operator==(const GridRange&, const GridRange&) = default;
};
/// One --grid, or the table of --grid-file. It has either values, a range or attached rows.
struct GridAxis {
  std::vector<std::string> names;
  std::vector<std::string> values = {};  ///< row by row, one for each name
  std::optional<GridRange> range = {};
  /// The number of rows, if they are too large for the log and are in the job's tree instead. Only
  /// the first axis can have them.
  std::uint64_t attached_rows = 0;
  friend bool operator==(const GridAxis&, const GridAxis&) = default;
};
/// Task N is point N of the product of the axes. The last axis varies fastest. See grid.h.
struct Grid {
  static constexpr std::size_t max_parameters = 128;
  static constexpr std::size_t max_name_bytes = 64;
  static constexpr std::size_t max_bytes = std::size_t{32} * 1024;
  std::vector<GridAxis> axes;
  friend bool operator==(const Grid&, const Grid&) = default;
};
/// A task for every number of a range but for its gaps; at most `limit` of them at a time.
struct Array {
  static constexpr std::size_t most_gaps = 1000;  ///< they have to fit an entry of the log
  TaskRange tasks;
  std::optional<std::uint64_t> limit;
  std::vector<TaskRange> gaps = {};  ///< ascending, with a task before and behind each
  Since<4, Boxed<Grid>> grid = {};
  friend bool operator==(const Array&, const Array&) = default;
};
/// How a program that starts ranks is told of its gang: gpl-launcher(5).
struct Launcher {
  enum class Runs : std::uint8_t { each_rank = 0, each_node = 1, first_node = 2 };
  Runs runs = Runs::each_rank;
  std::vector<std::string> args = {};  ///< behind the program's name
  std::vector<EnvironmentVariable> env = {};
  std::string rank_variable = {};
  friend bool operator==(const Launcher&, const Launcher&) = default;
};
/// Several peers at once, all or none: a task for each node, and one outcome for all.
struct Gang {
  static constexpr std::uint32_t most_of_any = 256;  ///< nodes, and ranks of one
  std::uint32_t nodes = 1;
  std::string launcher;              ///< "": by the command's program
  std::uint32_t more_nodes = 0;      ///< that it takes if they are free
  std::uint32_t ranks_per_node = 0;  ///< 0: as is usual with its launcher
  Duration start_timeout = seconds(300);
  Boxed<Launcher> own = {};  ///< its user's row
  /// `launcher` names a row that gpl 0.1.0 lacks, and would treat as plain.
  Since<3, bool> has_newer_launcher = {};
  /// The nodes also detect those launchers in the command. They must all agree on that.
  Hint<3, bool> detects_newer_launchers = {};
  friend bool operator==(const Gang&, const Gang&) = default;
};
struct ServiceOptions {
  static constexpr std::size_t max_ready_path_bytes = 1024;
  std::string ready_path;  ///< of an HTTP GET; "": readiness is a TCP connection
  Duration start_timeout = seconds(1200);
  std::optional<Duration> idle;  ///< it stops after this long without connections
  /// JobDescription::on_loss applies. Otherwise a replica on an unreachable peer is replaced.
  bool has_loss_policy = false;
  /// The submitter of the first version. The peer that admits the job sets it.
  Submitter owner;
  /// The submitter means to update another user's service. That peer clears it.
  bool updates_any_owner = false;
  static constexpr Duration default_min_ready = seconds(5);
  /// As an update, it is complete only when its replicas have been ready for this long.
  Since<4, std::optional<Duration>> min_ready = {};
  /// As an update, it is rolled back unless it is complete this long after its submission.
  Since<4, std::optional<Duration>> update_timeout = {};
  friend bool operator==(const ServiceOptions&, const ServiceOptions&) = default;
};
/// One version of a named service. Its tasks are replicas, which are restarted when they end.
struct Service {
  static constexpr FeatureLevel added_in = 3;
  static constexpr std::uint32_t max_replicas = 256;
  static constexpr std::size_t max_name_bytes = 63;
  std::uint32_t replicas = 1;
  Since<3, Boxed<ServiceOptions>> options = {};  ///< set in every valid service
  /// The highest earlier value of `replicas`. Those tasks still exist, because they have logs.
  Since<3, std::uint32_t> peak_replicas = {};
  friend bool operator==(const Service&, const Service&) = default;
};
using JobShape = std::variant<Single, Array, Gang, Service>;

/// What becomes of an attempt whose peer is out of reach.
enum class OnLoss : std::uint8_t {
  wait = 0,     ///< it goes on; its fate is settled when the peer is back or given up
  retry = 1,    ///< it runs under a lease, and is started elsewhere once that is over
  fail = 2,     ///< the job ends
  restart = 3,  ///< like `wait`, but the task runs again once its processes are known to be gone
};
template <>
inline constexpr AddedEnumerator<OnLoss> added<OnLoss::restart> = {3, OnLoss::wait};

enum class After : std::uint8_t {
  ok = 0,
  any = 1,
  fail = 2,
  /// Each task waits for the success of the task with its number (Slurm's aftercorr). A task
  /// without such a counterpart waits for the success of the whole job.
  each = 3,
  start = 4,  ///< the other job has started or ended (Slurm's after)
};
template <>
inline constexpr AddedEnumerator<After> added<After::each> = {3, After::ok};
template <>
inline constexpr AddedEnumerator<After> added<After::start> = {4, After::any};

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

/// A folder of a job that outlives its attempts.
struct CheckpointWish {
  static constexpr std::uint64_t most_tasks = 1000;  ///< the state has a row for each
  std::string folder;                                ///< relative to the job's
  Duration every = seconds(300);
  Hint<4, JobId> rerun_of = {};  ///< the job that this one repeats
  /// Each task starts from its newest checkpoint along the chain of `rerun_of`.
  Since<4, bool> resumes = {};
  /// Another job's files fill the directory at the start. The peer that admits the job sets it.
  Hint<4, bool> is_given = {};

  bool covers(std::string_view path) const {
    return path.starts_with(folder) && (path.size() == folder.size() || path[folder.size()] == '/');
  }
  friend bool operator==(const CheckpointWish&, const CheckpointWish&) = default;
};

/// What a person may change of a job that has not ended; nothing: it stays.
struct JobChange {
  std::optional<std::int32_t> priority;
  std::optional<Duration> time_limit;  ///< 0: none
  std::optional<std::string> name;
  Since<3, std::optional<std::uint32_t>> replicas = {};    ///< only for a service
  Since<4, std::optional<std::uint64_t>> task_limit = {};  ///< Array::limit; 0: none
  // Only for a held job with GPUs, of which no task is assigned:
  Since<4, std::optional<int>> gpus = {};
  Since<4, std::optional<std::uint64_t>> gpu_memory_bytes = {};
  Since<4, std::optional<bool>> is_awaited = {};  ///< see JobRecord; excludes any other change

  friend bool operator==(const JobChange&, const JobChange&) = default;
};

/// Whether this relative path leads nowhere but into the folder that it begins in.
bool lies_in_a_folder(std::string_view path);

/// A job as the cluster knows it, from its submit on. Only a JobChange makes another of it.
struct JobDescription {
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
  Hint<3, std::string> submitted_by = {};
  Since<3, std::vector<ServiceUse>> services = {};
  Since<3, std::string> notify = {};  ///< a shell command that is queued when the job ends
  Since<3, JobId> notifies = {};      ///< set in the job that runs that command; never by a client
  /// It uses only idle capacity, ignores caps, and is requeued when a regular job needs the room.
  Since<3, bool> preemptible = {};
  /// It may be assigned ahead although the loss of that machine would not queue it again.
  Hint<4, bool> assigns_ahead = {};
  /// The job that submitted this one, and may be waiting for it. It affects only placement.
  Hint<4, JobId> parent = {};
  /// An attempt whose GPUs are idle for this long is stopped if another job waits for them.
  Since<4, std::optional<Duration>> gpu_idle_limit = {};
  /// Set in a job that builds the locked environment of this other job; never by a client.
  Since<4, JobId> builds_for = {};
  Hint<4, TaskId> parent_task = {};  ///< the task of `parent` that made this function call
  friend bool operator==(const JobDescription&, const JobDescription&) = default;
};

/// A function that copies selected fields of a job asserts this, so that a new field is not omitted
/// unnoticed.
inline constexpr std::size_t job_field_count =
    member_count<JobSpec> + member_count<Requirement> + member_count<JobDescription>;

inline bool is_notification(const JobDescription& job) { return !job.notifies.is_default(); }
inline bool is_build(const JobDescription& job) { return !job.builds_for.is_default(); }
inline bool is_gang(const JobDescription& job) { return std::holds_alternative<Gang>(job.shape); }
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
inline std::uint32_t least_peers(const JobShape& shape) {
  const auto* gang = std::get_if<Gang>(&shape);
  return gang != nullptr ? gang->nodes : 1;
}
/// Its output and its files are with whichever peers ran its tasks.
inline bool is_spread(const JobDescription& job) {
  return !std::holds_alternative<Single>(job.shape);
}

/// Of a variable: a launcher inside a job would take it for its own batch system's.
inline bool is_of_other_launcher(std::string_view name) {
  return name.starts_with("SLURM_") || name.starts_with("OMPI_") || name.starts_with("PMI_");
}

/// All that it carries, each once: its data sets, which other jobs share, and last its own tree.
std::vector<ContentId> trees_of(const JobDescription& job);
/// Of its first data set of that kind; "": it has none.
ContentId tree_of(const JobDescription& job, DataSet::Kind kind);

/// What batch scripts know of the array as a whole.
std::vector<EnvironmentVariable> slurm_variables_of(const Array& array);

/// Of an array only these tasks, to be run again. They still see the whole array in
/// SLURM_ARRAY_TASK_*: they may share work out by that. Code::not_found where it has none of them.
Status narrow_to(JobDescription& job, const std::vector<TaskRange>& tasks);

/// The first words, for a line: 1,000 bytes at most, and "..." where there is more.
std::vector<std::string> shortened(const std::vector<std::string>& command);
/// What is needed of a job that has ended, to list it and to find its output and files. Valid if
/// the job's own is.
JobDescription abridged(const JobDescription& job);

/// Returns the array of these tasks. Requires at least one range; they may overlap.
Array array_with(std::vector<TaskRange> ranges, std::optional<std::uint64_t> limit);

/// "0-99999%64", "1,5,10-20:2": the tasks, and how many at a time. "%64" has these tasks; without
/// them it is refused. Code::invalid with the reason.
Result<Array> parse_array(std::string_view text, std::optional<TaskRange> unless_named = {});

/// From the number of its first task to that of its last. Requires a shape that `validate` takes,
/// as the next two.
TaskRange tasks_of(const JobShape& shape);
/// Those that there are of these numbers, ascending and apart.
std::vector<TaskRange> tasks_among(const JobShape& shape, TaskRange numbers);
std::uint64_t count_tasks(const JobShape& shape);

/// Of a job. Every peer has a record in memory for each that ends otherwise than its neighbour.
inline constexpr std::uint64_t most_tasks = 10'000'000;
inline constexpr std::uint64_t last_task = (std::uint64_t{1} << 63) - 1;  ///< highest number of one
inline constexpr std::size_t most_dependencies = 1024;

/// Whether the description makes sense by itself: Code::invalid names the field and the value.
Status validate(const JobDescription& description);
/// Code::invalid unless it is from 1 second to 365 days.
Status validate_gpu_idle_limit(Duration limit);
/// The part of `validate` that refuses the kinds of job that cannot run in an image.
Status validate_container_job(const JobDescription& job);

/// Which jobs a person means: `5`, `1-3,8`, `5.17` and `5.3-9` (tasks), `last`, `last.17`, `all`.
struct JobSelector {
  enum class Kind { numbers, last, all };
  struct Range {
    JobId first;
    JobId last;                      ///< inclusive
    std::optional<TaskRange> tasks;  ///< only of a single job
    friend bool operator==(const Range&, const Range&) = default;
  };
  Kind kind = Kind::numbers;
  std::vector<Range> ranges;            ///< of `numbers`, as written
  std::optional<TaskRange> tasks = {};  ///< of `last`

  /// Whether `job` is meant, `newest` being the newest of those to choose from.
  bool takes(JobId job, JobId newest) const;
  friend bool operator==(const JobSelector&, const JobSelector&) = default;
};

/// Code::invalid for what is no selector: the text and the reason.
Result<JobSelector> parse_job_selector(std::string_view text);

}  // namespace gpl
