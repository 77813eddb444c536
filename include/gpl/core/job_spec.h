#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/added.h"
#include "gpl/core/boxed.h"
#include "gpl/core/environment_variable.h"
#include "gpl/core/id.h"
#include "gpl/core/result.h"
#include "gpl/core/time.h"

/// The part of a job that a keeper needs to run its command.
namespace gpl {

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

/// Files that lie beneath a JobInput: its job started with them, or continues the job that wrote
/// them.
struct InputLayer {
  static constexpr std::size_t max_count = 200;  ///< of one input
  JobId job;
  std::string path;  ///< relative to that job's directory
  std::string name;  ///< at or below JobInput::name
  std::optional<TaskRange> tasks = {};
  bool is_source = false;            ///< the job's submitted files, instead of its output files
  bool shares_task_numbers = false;  ///< with the job of the input
  /// Reruns of the job. If there are any, a task counts only if one resumes it, or if it succeeded
  /// and none repeats it.
  std::vector<JobId> redone_by = {};
  friend bool operator==(const InputLayer&, const InputLayer&) = default;
};

/// An output file or directory of an earlier job (`--data JOB:PATH`). The worker fetches it from
/// the peers that hold it, and stages it with the job's own files.
struct JobInput {
  static constexpr std::size_t max_count = 200;        ///< inputs of one job
  static constexpr std::size_t max_path_bytes = 4096;  ///< of `path`, and of `name`
  JobId job;                                           ///< must be among JobDescription::after
  std::string path;                                    ///< relative to that job's directory
  std::string name;  ///< where it appears, relative to this job's directory
  Added<std::optional<TaskRange>> tasks = {};  ///< only the files of these tasks
  /// The lowest first. Their jobs must be among JobDescription::after.
  Added<std::vector<InputLayer>> layers = {};
  Added<std::vector<InputLayer>> omitted_layers = {};  ///< only in jobs of earlier releases
  Added<bool> is_whole = {};    ///< false: the job was submitted to an earlier release
  Added<bool> is_by_task = {};  ///< a task gets the files of the task with its number

  /// All output files of the job, which are placed over this job's own files (`gpl dev --from`).
  bool is_overlay() const { return path == "." && name == "."; }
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
  unsupported = 0,  ///< only in jobs of earlier releases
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
  Added<bool> is_in_place = {};
  Added<std::string> input = {};  ///< --input: a file name pattern, like `output`
  Added<BatchLabels> labels = {};
  Added<RequeuePolicy> requeue = {};
  Added<std::optional<Instant>> begin = {};  ///< --begin, by the leader's clock
  /// It depends on the end of its owner's earlier jobs with the same name.
  Added<bool> is_singleton = {};
  /// Identifies JobSpec::folder on the submitter's machine. A machine on which that path is another
  /// directory refuses the job. See probe/directory_identity.h.
  Added<std::string> shared_directory = {};
  Added<bool> unused = {};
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

/// The processes of a batch script's job that receive a signal.
enum class SignalTarget : std::uint8_t {
  usual = 0,  ///< as in any other job
  batch_shell = 1,
  steps = 2,  ///< the tasks that srun has started, on all nodes
  full = 3,   ///< the steps, the batch shell and its children
};

/// How a job is stopped at a limit, by a cancellation, by preemption and by a hand-back.
struct StopOptions {
  static constexpr Duration max_grace = seconds(3600);
  static constexpr Duration max_lead = seconds(86400);
  std::optional<Duration> grace;  ///< between SIGTERM and SIGKILL; unset: see KeepingTimes
  std::int32_t signal = 0;        ///< is sent before SIGTERM, by its number on Linux; 0: none
  Duration lead;                  ///< between `signal` and SIGTERM
  SignalTarget target = {};
  /// An attempt ends if none of its nodes has printed or written for this long.
  Added<std::optional<Duration>> stall_limit = {};
  friend bool operator==(const StopOptions&, const StopOptions&) = default;
};

/// A place outside the project that links lead to. They stay only on a machine that has it too.
struct OutwardLink {
  static constexpr std::size_t max_count = 16;
  std::string target;    ///< absolute
  std::string identity;  ///< a probe::DirectoryIdentity; "": anything at `target` will do
  friend bool operator==(const OutwardLink&, const OutwardLink&) = default;
};

/// Where the job's copy has the project and the submitted directory. See job_paths.h.
struct JobLayout {
  static constexpr std::size_t max_text_bytes = 4095;  ///< of each string
  /// The submitted directory, relative to the copy: empty parents, the project, its subdirectory.
  std::string directory;
  std::uint32_t project_levels = 0;  ///< how far the project's top lies above that directory
  bool contains_path = false;        ///< a file or an argument has the project's absolute path
  std::string path_users = {};       ///< which ones, for a message
  /// A probe::DirectoryIdentity of the project. Any other machine mounts the copy at its path.
  Added<std::string> identity = {};
  Added<bool> withholds = {};  ///< the tree has a `withheld_list`
  Added<std::vector<OutwardLink>> links = {};
  friend bool operator==(const JobLayout&, const JobLayout&) = default;
};

/// The state that a job inherits from its submitter. See docs/internals/variables.md.
struct CallerState {
  std::string variables = {};              ///< in the form of packed_environment.h
  std::vector<std::string> withheld = {};  ///< the names of the credentials that were left out
  /// The programs of active environments that the job does not get, in the same form. A name is a
  /// directory, and its value lists programs in it, separated by slashes.
  std::string unsent_programs = {};
  std::string accelerate_config = {};  ///< the file that `accelerate config` wrote
  friend bool operator==(const CallerState&, const CallerState&) = default;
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
  Added<std::vector<JobInput>> inputs = {};
  /// The submitter's umask, at most 0777. Without it the job inherits the keeper's.
  Added<std::optional<std::uint32_t>> umask = {};
  Added<Boxed<BatchScript>> batch = {};
  /// The command is too long for the log. It is in the job's tree, and `command` is its beginning.
  Added<bool> has_long_command = {};
  /// A task whose --each-line line is empty succeeds without running the command. This is set only
  /// if the blank lines would need more gaps than an array can have.
  Added<bool> skips_empty_lines = {};
  Added<std::optional<JobPort>> port = {};  ///< set for services and for --forward
  Added<CallFormat> call_format = {};       ///< requires `calls`
  Added<Boxed<StopOptions>> stop = {};
  /// The values of `env` and `calls`, which are then empty, encrypted to a LogKey. The peer that
  /// admits a call sets it. Clients and keepers never see it.
  Added<std::string> sealed = {};
  /// A development session: it runs an sshd on its `port`, and `command` is only for listings.
  Added<bool> is_session = {};
  Added<Boxed<std::vector<WorkerData>>> worker_data = {};
  /// For each entry of PYTHONPATH in `env`, its copy in the job's directory. See gpl-protocol(7).
  Added<Boxed<std::string>> python_path = {};
  Added<bool> is_generator = {};  ///< meaningful only with CallFormat::streamed
  /// Without one, the copy is the submitted directory alone. Requires StagingMode::copy.
  Added<Boxed<JobLayout>> layout = {};
  Added<bool> omits_project_files = {};        ///< --no-project-files, for a later selection
  Added<std::vector<std::string>> needs = {};  ///< names on the job's PATH, or absolute paths
  Added<Boxed<CallerState>> caller = {};       ///< only in memory and in messages
  /// The tree that holds `caller` and the private values of `env`, encrypted. The peer that admits
  /// the job moves them there. It is empty wherever they have been restored.
  Added<std::string> variables_tree = {};
  /// The client forwards its standard input as with `pass_stdin`. The job may never read it, so it
  /// is scheduled and restarted like a job without input.
  Added<bool> offers_stdin = {};
  Added<bool> lacks_stdin = {};  ///< a rerun of a job with input: a read fails the job
  /// Unless it has `outputs`, a client that waits in the submitted directory downloads all changes.
  Added<bool> downloads_changes = {};
  /// The typed values of --out that have no wildcard, still with their placeholders.
  Added<Boxed<std::vector<std::string>>> required_outputs = {};
  friend bool operator==(const JobSpec&, const JobSpec&) = default;
};

inline bool takes_stdin(const JobSpec& spec) { return spec.pass_stdin || *spec.offers_stdin; }

/// For a job without a layout, the directory is empty.
inline const JobLayout& layout_of(const JobSpec& spec) {
  static const JobLayout none;
  return *spec.layout ? **spec.layout : none;
}
inline std::size_t project_levels(const JobSpec& spec) { return layout_of(spec).project_levels; }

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

/// Whether this relative path leads nowhere but into the folder that it begins in.
bool lies_in_a_folder(std::string_view path);

/// The first words, for a line: 1,000 bytes at most, and "..." where there is more.
std::vector<std::string> shortened(const std::vector<std::string>& command);

}  // namespace gpl
