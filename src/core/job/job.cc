#include "gpl/core/job.h"

#include <algorithm>
#include <cstddef>
#include <string>
#include <string_view>
#include <utility>

#include "gpl/core/grid.h"
#include "gpl/core/job_selector.h"
#include "gpl/core/service.h"
#include "gpl/core/text.h"

namespace gpl {
namespace {

Error invalid_job(std::string message) { return Error{Code::invalid, std::move(message)}; }

std::string quoted_word(std::string_view text) { return "'" + std::string(text) + "'"; }

bool holds_nul(std::string_view text) { return text.find('\0') != std::string_view::npos; }

/// What is printed of a text with a NUL: what comes before it.
std::string before_nul(std::string_view text) {
  return quoted_word(text.substr(0, text.find('\0')));
}

Status validate_command(const std::vector<std::string>& command) {
  if (command.empty()) return invalid_job("no command to run");
  if (command.front().empty()) return invalid_job("the command name is empty");
  for (const std::string& word : command) {
    if (holds_nul(word)) return invalid_job("command: a NUL byte follows " + before_nul(word));
  }
  return success();
}

Status validate_name(const std::string& name) {
  const auto is_control = [](char c) { return (c >= 0 && c < ' ') || c == '\x7f'; };
  if (std::any_of(name.begin(), name.end(), is_control))
    return invalid_job("name: a job name cannot contain control characters");
  return success();
}

Status validate_env(const std::vector<EnvironmentVariable>& env) {
  for (const EnvironmentVariable& variable : env) {
    if (variable.name.empty())
      return invalid_job("env: a variable has no name (its value is " + before_nul(variable.value) +
                         ")");
    if (holds_nul(variable.name))
      return invalid_job("env: a variable name contains a NUL byte after " +
                         before_nul(variable.name));
    if (variable.name.find('=') != std::string::npos)
      return invalid_job("env: " + quoted_word(variable.name) +
                         " is not a valid variable name because it contains '='");
    if (holds_nul(variable.value))
      return invalid_job("env: the value of " + quoted_word(variable.name) +
                         " contains a NUL byte");
  }
  return success();
}

Status validate_stage(const JobSpec& spec) {
  if (spec.staging == StagingMode::none && !spec.stage.empty())
    return invalid_job("stage: " + quoted_word(spec.stage.front()) +
                       " cannot be staged with --no-stage. Remove one of the two options");
  for (const std::string& path : spec.stage) {
    if (path.empty()) return invalid_job("stage: the path is empty");
    if (holds_nul(path)) return invalid_job("stage: a NUL byte follows " + before_nul(path));
  }
  return success();
}

bool climbs(std::string_view path) {
  for (std::size_t from = 0; from <= path.size();) {
    const std::size_t end = std::min(path.find('/', from), path.size());
    if (path.substr(from, end - from) == "..") return true;
    from = end + 1;
  }
  return false;
}

Status validate_outputs(const std::vector<std::string>& outputs) {
  for (const std::string& pattern : outputs) {
    if (pattern.empty()) return invalid_job("out: the pattern is empty");
    if (holds_nul(pattern)) return invalid_job("out: a NUL byte follows " + before_nul(pattern));
    if (pattern.front() == '/')
      return invalid_job("out: " + quoted_word(pattern) +
                         " is an absolute path. Use a path relative to the job's directory");
    if (climbs(pattern))
      return invalid_job("out: " + quoted_word(pattern) +
                         " is outside the job's directory. Remove the '..'");
  }
  return success();
}

Status validate_inputs(const JobSpec& spec) {
  const std::vector<JobInput>& inputs = *spec.inputs;
  if (inputs.size() > JobInput::max_count)
    return invalid_job("data: " + std::to_string(inputs.size()) +
                       " inputs from other jobs exceed the limit of " +
                       std::to_string(JobInput::max_count) + ". Name a directory instead");
  if (!inputs.empty() && spec.staging == StagingMode::none)
    return invalid_job("data: the files of another job cannot be staged with --no-stage");
  for (const JobInput& input : inputs) {
    if (const std::optional<TaskRange>& tasks = *input.tasks;
        tasks && (tasks->first > tasks->last || tasks->last.value > last_task))
      return invalid_job("data: invalid range of tasks");
    for (const std::string* path : {&input.path, &input.name}) {
      if (path->size() > JobInput::max_path_bytes)
        return invalid_job("data: a path is longer than " +
                           std::to_string(JobInput::max_path_bytes) + " bytes");
      if (!lies_in_a_folder(*path))
        return invalid_job("data: " + before_nul(*path) +
                           " is not a path inside a job's directory");
    }
  }
  return success();
}

Status validate_worker_data(const JobSpec& spec) {
  if (worker_data_of(spec).size() > WorkerData::max_count)
    return invalid_job("worker data: more than " + std::to_string(WorkerData::max_count) +
                       " paths. Name a directory that contains them");
  for (const auto& [path, name] : worker_data_of(spec)) {
    if (std::max(path.size(), name.size()) > WorkerData::max_path_bytes)
      return invalid_job("worker data: a path is longer than " +
                         std::to_string(WorkerData::max_path_bytes) + " bytes");
    if (!path.starts_with('/') || holds_nul(path))
      return invalid_job("worker data: " + before_nul(path) + " is not an absolute path");
    if (name.empty()) continue;
    if (!lies_in_a_folder(name))
      return invalid_job("worker data: " + before_nul(name) +
                         " is not a path inside the job's directory");
    if (spec.staging == StagingMode::none)
      return invalid_job("worker data: a link cannot be created with --no-stage. Remove =" + name);
  }
  return success();
}

Status validate_batch(const JobSpec& spec) {
  const BatchScript* batch = spec.batch->get();
  if (batch == nullptr) return success();
  for (const std::string* path : {&batch->directory, &batch->output, &batch->error, &*batch->input})
    if (holds_nul(*path) || path->size() > JobInput::max_path_bytes)
      return invalid_job("batch script: a path contains a NUL byte or is longer than " +
                         std::to_string(JobInput::max_path_bytes) + " bytes");
  const BatchLabels& labels = *batch->labels;
  for (const std::string* label :
       {&labels.partition, &labels.account, &labels.qos, &labels.comment})
    if (label->size() > BatchLabels::max_bytes)
      return invalid_job("batch script: a partition, account, QOS or comment is longer than " +
                         std::to_string(BatchLabels::max_bytes) + " bytes");
  constexpr Instant year_3000{32'503'680'000'000};
  if (const Instant begin = batch->begin->value_or(Instant{});
      begin < Instant{} || begin > year_3000)
    return invalid_job("batch script: the begin time is out of range");
  if (const std::string& identity = *batch->shared_directory;
      holds_nul(identity) || identity.size() > 2 * JobInput::max_path_bytes ||
      (!identity.empty() && spec.staging != StagingMode::none))
    return invalid_job("batch script: the identity of its directory is invalid");
  if (batch->tasks == 0 || batch->cpus_per_task == 0 ||
      std::max({batch->tasks, batch->cpus_per_task, batch->gpus_per_task}) > BatchScript::max_tasks)
    return invalid_job("batch script: task and CPU counts must be between 1 and " +
                       std::to_string(BatchScript::max_tasks));
  if ((spec.terminal && !*batch->is_in_place) || spec.calls)
    return invalid_job("a batch script cannot be combined with --tty or a function call");
  return success();
}

/// A task is queued again only after it, and a peer is given up only then.
constexpr Duration longest_lease = seconds(86400);

Error invalid_description(std::string message) { return Error{Code::invalid, std::move(message)}; }

struct Shapes {
  Status operator()(const Single&) const { return success(); }
  Status operator()(const Array& array) const {
    const auto& [first, last] = array.tasks;
    if (first > last)
      return invalid_description("array: the last task (" + std::to_string(last.value) +
                                 ") is lower than the first (" + std::to_string(first.value) + ")");
    if (last.value > last_task)
      return invalid_description("array: task numbers must be at most " +
                                 std::to_string(last_task));
    if (array.gaps.size() > Array::most_gaps)
      return invalid_description(
          "array: more than " + std::to_string(Array::most_gaps) +
          " gaps between task numbers. Put the numbers in a file and use --each-line");
    TaskId next = first;
    for (const TaskRange& gap : array.gaps) {
      if (gap.first <= next || gap.last < gap.first || last <= gap.last)
        return invalid_description(
            "array: gaps must be in ascending order and between the first and last task");
      next = TaskId{gap.last.value + 1};
    }
    if (count_tasks(array) > most_tasks)
      return invalid_description("array: " + std::to_string(count_tasks(array)) +
                                 " tasks exceed the limit of " + std::to_string(most_tasks) +
                                 ". Give each task more of the work");
    if (array.limit == std::uint64_t{0})
      return invalid_description("array: the limit on concurrent tasks must be at least 1");
    return success();
  }
  Status operator()(const Gang& gang) const {
    if (gang.nodes == 0) return invalid_description("nodes: must be at least 1");
    if (std::uint64_t{gang.nodes} + gang.more_nodes > Gang::most_of_any ||
        gang.ranks_per_node > Gang::most_of_any)
      return invalid_description(
          "nodes: the number of nodes and the number of ranks per node must each be at most " +
          std::to_string(Gang::most_of_any));
    if (gang.start_timeout <= Duration{} || gang.start_timeout > longest_duration)
      return invalid_description("start-timeout: must be greater than zero and at most " +
                                 format_duration(longest_duration));
    return gang.own ? validate_env(gang.own->env) : success();
  }
  Status operator()(const Service& service) const {
    if (service.replicas == 0 ||
        std::max(service.replicas, *service.peak_replicas) > Service::max_replicas)
      return invalid_description("replicas: must be between 1 and " +
                                 std::to_string(Service::max_replicas));
    return success();
  }
};

Status validate_stop(const JobSpec& spec) {
  const StopOptions* stop = spec.stop->get();
  if (stop == nullptr) return success();
  if (stop->grace && (*stop->grace < Duration{} || *stop->grace > StopOptions::max_grace))
    return invalid_description("grace: must be at most " + format_duration(StopOptions::max_grace));
  if (stop->signal == 0) return success();
  constexpr std::int32_t kill_signal = 9;
  constexpr std::int32_t stop_signal = 19;
  constexpr std::int32_t last_signal = 31;
  if (stop->signal < 0 || stop->signal > last_signal || stop->signal == kill_signal ||
      stop->signal == stop_signal)
    return invalid_description("signal: must be one that a program can handle, such as USR1");
  if (stop->lead <= Duration{} || stop->lead > StopOptions::max_lead)
    return invalid_description("signal: the time must be greater than zero and at most " +
                               format_duration(StopOptions::max_lead));
  if (stop->target != SignalTarget::usual)
    return *spec.batch ? success() : invalid_description("signal: only a batch script has steps");
  if (spec.time_limit && stop->lead >= *spec.time_limit)
    return invalid_description("signal: it is sent " + format_duration(stop->lead) +
                               " before the time limit, so the limit must be longer than that");
  return success();
}

Status validate_checkpoint(const JobDescription& job) {
  if (!job.checkpoint) return success();
  if (!lies_in_a_folder(job.checkpoint->folder))
    return invalid_description("checkpoint: " + before_nul(job.checkpoint->folder) +
                               " is not a subdirectory of the job's directory. Use a relative path "
                               "such as ckpt or runs/ckpt");
  if (job.spec.staging == StagingMode::none)
    return invalid_description(
        "checkpoint: cannot be used with --no-stage, which leaves the job's files in place");
  if (job.checkpoint->every < seconds(1) || job.checkpoint->every > longest_duration)
    return invalid_description("checkpoint-every: must be between 1s and " +
                               format_duration(longest_duration));
  if (count_tasks(job.shape) > CheckpointWish::most_tasks)
    return invalid_description("checkpoint: a job with checkpoints can have at most " +
                               counted(CheckpointWish::most_tasks, "task"));
  return success();
}

Status validate_task_dependencies(const JobDescription& job) {
  for (const Dependency& dependency : job.after) {
    if (dependency.after != After::each) continue;
    if (!std::holds_alternative<Array>(job.shape))
      return invalid_description("after: the condition :each requires --array or --each-line");
    // A worker fetches an input only from a job that has ended.
    if (std::ranges::count(*job.spec.inputs, dependency.job, &JobInput::job) > 0)
      return invalid_description(
          "after: the condition :each cannot be combined with --data from the same job, which "
          "waits for all of its tasks");
  }
  return success();
}

Error not_a_selector(std::string_view text, std::string_view why) {
  return Error{Code::invalid, "'" + std::string(text) + "' is not a job ID. " + std::string(why)};
}

/// "7" or "3-9".
std::optional<std::pair<std::uint64_t, std::uint64_t>> parse_numbers(std::string_view text) {
  const std::size_t dash = text.find('-');
  const auto first = number_in<std::uint64_t>(text.substr(0, dash));
  const auto last = dash == text.npos ? first : number_in<std::uint64_t>(text.substr(dash + 1));
  if (!first || !last || *last < *first) return std::nullopt;
  return std::pair(*first, *last);
}

/// "7", "3-9" or "3-9:2". False also where they are far more than an array can have.
bool add_tasks(std::string_view text, std::vector<TaskRange>& ranges) {
  const std::size_t colon = text.find(':');
  const auto numbers = parse_numbers(text.substr(0, colon));
  const std::uint64_t step =
      colon == text.npos ? 1 : number_in<std::uint64_t>(text.substr(colon + 1)).value_or(0);
  if (!numbers || step == 0) return false;
  const auto [first, last] = *numbers;
  ranges.push_back({{first}, {step == 1 ? last : first}});
  for (std::uint64_t task = first; step > 1 && last - task >= step;) {
    if (ranges.size() > 2 * Array::most_gaps) return false;
    task += step;
    ranges.push_back({{task}, {task}});
  }
  return true;
}

/// Returns true for a range such as "9-3" or "9-3:2".
bool is_reversed_range(std::string_view text) {
  const std::string_view range = text.substr(0, text.find(':'));
  const std::size_t dash = range.find('-');
  if (dash == range.npos) return false;
  const auto first = number_in<std::uint64_t>(range.substr(0, dash));
  const auto last = number_in<std::uint64_t>(range.substr(dash + 1));
  return first && last && *last < *first;
}

std::optional<JobSelector::Range> parse_range(std::string_view text) {
  const std::size_t point = text.find('.');
  const auto jobs = parse_numbers(text.substr(0, point));
  if (!jobs || jobs->first == 0) return std::nullopt;
  JobSelector::Range range{{jobs->first}, {jobs->second}, std::nullopt};
  if (point == text.npos) return range;
  const auto tasks = parse_numbers(text.substr(point + 1));
  if (!tasks || jobs->first != jobs->second) return std::nullopt;
  range.tasks = TaskRange{{tasks->first}, {tasks->second}};
  return range;
}

}  // namespace

Array array_with(std::vector<TaskRange> ranges, std::optional<std::uint64_t> limit) {
  std::ranges::sort(ranges, {}, &TaskRange::first);
  Array array{ranges.front(), limit};
  for (const auto& [first, last] : ranges) {
    TaskId& end = array.tasks.last;
    if (first > end && first.value - end.value > 1)
      array.gaps.push_back({TaskId{end.value + 1}, TaskId{first.value - 1}});
    end = std::max(end, last);
  }
  return array;
}

bool lies_in_a_folder(std::string_view name) {
  if (name.empty() || name.find('\0') != name.npos) return false;
  for (bool more = true; more;) {
    const std::size_t slash = name.find('/');
    const std::string_view part = name.substr(0, slash);
    if (part.empty() || part == "." || part == "..") return false;
    more = slash != name.npos;
    if (more) name.remove_prefix(slash + 1);
  }
  return true;
}

Status validate(const JobSpec& spec) {
  const Status checks[] = {validate_command(spec.command), validate_name(spec.name),
                           validate_env(spec.env),         validate_stage(spec),
                           validate_outputs(spec.outputs), validate_inputs(spec),
                           validate_batch(spec),           validate_stop(spec),
                           validate_worker_data(spec)};
  for (const Status& check : checks) {
    if (!check.ok()) return check;
  }
  if (spec.time_limit && *spec.time_limit <= Duration{})
    return invalid_job("time limit: must be greater than zero");
  if (*spec.python_path && holds_nul(**spec.python_path))
    return invalid_job("PYTHONPATH: contains a NUL byte");
  if (spec.umask->value_or(0) > 0777) return invalid_job("umask: must be at most 0777");
  return success();
}

Result<Array> parse_array(std::string_view text, std::optional<TaskRange> unless_named) {
  const auto wrong = [&](const std::string& why) {
    return Error{Code::invalid, "'" + std::string(text) + "' " + why};
  };
  const std::size_t percent = text.find('%');
  std::optional<std::uint64_t> limit;
  if (percent != text.npos) limit = number_in<std::uint64_t>(text.substr(percent + 1)).value_or(0);
  if (limit == std::uint64_t{0})
    return wrong("needs a positive number of concurrent tasks after '%', as in 0-999%64");
  if (percent == 0 && unless_named) return Array{*unless_named, limit};
  if (percent == 0)
    return wrong("has no task numbers. Use 0-999" + std::string(text) +
                 ", or add --each-line or --grid");
  std::vector<TaskRange> ranges;
  for (const std::string_view each : split(text.substr(0, percent), ',')) {
    if (is_reversed_range(each))
      return wrong("has a reversed range. Put the lower number first, as in 0-999");
    if (!add_tasks(each, ranges))
      return wrong(
          ranges.size() > Array::most_gaps
              ? "has more than " + std::to_string(Array::most_gaps) +
                    " gaps between task numbers. Put the numbers in a file and use --each-line"
              : std::string("is not a list of tasks. Use 0-999, 1,5,9, 0-99:10, or 1-100%8 for at "
                            "most 8 at a time"));
  }
  return array_with(std::move(ranges), limit);
}

std::vector<TaskRange> tasks_among(const JobShape& shape, TaskRange numbers) {
  const TaskRange all = tasks_of(shape);
  TaskRange rest{std::max(all.first, numbers.first), std::min(all.last, numbers.last)};
  std::vector<TaskRange> found;
  if (const auto* array = std::get_if<Array>(&shape)) {
    for (auto gap = std::ranges::lower_bound(array->gaps, rest.first, {}, &TaskRange::last);
         gap != array->gaps.end() && gap->first <= rest.last; ++gap) {
      if (rest.first < gap->first) found.push_back({rest.first, TaskId{gap->first.value - 1}});
      rest.first = TaskId{gap->last.value + 1};
    }
  }
  if (rest.first <= rest.last) found.push_back(rest);
  return found;
}

std::uint64_t count_tasks(const JobShape& shape) {
  std::uint64_t count = tasks_of(shape).count();
  if (const auto* array = std::get_if<Array>(&shape))
    for (const TaskRange& gap : array->gaps) count -= gap.count();
  return count;
}

TaskRange tasks_of(const JobShape& shape) {
  struct Tasks {
    TaskRange operator()(const Single&) const { return {TaskId{0}, TaskId{0}}; }
    TaskRange operator()(const Array& array) const { return array.tasks; }
    TaskRange operator()(const Gang& gang) const {
      return {TaskId{0}, TaskId{gang.nodes + gang.more_nodes - 1}};
    }
    TaskRange operator()(const Service& service) const {
      return {TaskId{0},
              TaskId{std::max(service.replicas, *service.peak_replicas) - std::uint64_t{1}}};
    }
  };
  return std::visit(Tasks{}, shape);
}

Status validate_container_job(const JobDescription& job) {
  if (!*job.requirement.image || !(is_gang(job) || job.spec.calls || *job.spec.batch))
    return success();
  return Error{Code::invalid,
               "--image cannot be combined with --nodes, a batch script or a Python function. Call "
               "apptainer or podman in the command instead"};
}

Status validate(const JobDescription& job) {
  Status spec = validate(job.spec);
  if (!spec.ok()) return spec;
  // A larger index would give a task the SLURM_JOB_ID of another job's task.
  if (const auto* array = std::get_if<Array>(&job.shape);
      array != nullptr && array->tasks.last.value > 999'999 && *job.spec.batch &&
      *(*job.spec.batch)->is_in_place)
    return invalid_description("--array: the highest index is 999999");
  if (job.submitted_by->size() > JobDescription::max_submitted_by_bytes)
    return invalid_description("the submitter's name is longer than " +
                               std::to_string(JobDescription::max_submitted_by_bytes) + " bytes");
  if (job.notify->size() > JobDescription::max_notify_bytes ||
      job.notify->find('\0') != std::string::npos)
    return invalid_description("notify: the command must have at most " +
                               std::to_string(JobDescription::max_notify_bytes) +
                               " bytes and no NUL. Put it into a script");
  if (job.spec.time_limit > longest_duration)
    return invalid_description("time limit: must be at most " + format_duration(longest_duration));
  Status requirement = validate(job.requirement);
  if (!requirement.ok()) return requirement;
  if (Status contained = validate_container_job(job); !contained.ok()) return contained;
  if (job.requirement.python && job.requirement.python->travels &&
      tree_of(job, DataSet::Kind::python).empty())
    return invalid_description(
        "environment: the job needs its Python environment transferred, but does not include its "
        "files");
  if (job.spec.calls &&
      (job.spec.calls->size() > most_inline_calls_bytes || job.spec.pass_stdin || job.has_lines))
    return invalid_description("function: inline calls are limited to " +
                               std::to_string(most_inline_calls_bytes) +
                               " bytes and cannot be combined with --stdin or --each-line");
  if ((*job.spec.call_format != CallFormat::plain || *job.spec.has_newer_calls) && !job.spec.calls)
    return invalid_description("function: a call format requires calls");
  if (is_actor(job.spec) && is_spread(job))
    return invalid_description("actor: the job must have a single task");
  if (has_caller_socket(job.spec) && is_spread(job))
    return invalid_description("stream: the job must have a single task");
  Status shape = std::visit(Shapes{}, job.shape);
  if (!shape.ok()) return shape;
  const bool is_array = std::holds_alternative<Array>(job.shape);
  if (Status points = validate_grid_job(job); !points.ok()) return points;
  if (Status served = validate_service_options(job); !served.ok()) return served;
  if (Status kept = validate_checkpoint(job); !kept.ok()) return kept;
  // A node survives only these: HUP, INT, QUIT, USR1 and USR2.
  constexpr std::int32_t gang_signals[] = {0, 1, 2, 3, 10, 12};
  if (is_gang(job) && *job.spec.stop && (*job.spec.stop)->target == SignalTarget::usual &&
      std::ranges::count(gang_signals, (*job.spec.stop)->signal) == 0)
    return invalid_description("signal: with --nodes, use USR1, USR2, INT, HUP or QUIT");
  if (job.spec.terminal && (is_spread(job) || !job.spec.pass_stdin))
    return invalid_description(
        "tty: a terminal requires a job with a single task that reads standard input");
  if (*job.preemptible && (is_service(job) || job.spec.pass_stdin))
    return invalid_description("preemptible: cannot be combined with --stdin, --tty or a service");
  if (const std::optional<Duration>& limit = *job.gpu_idle_limit) {
    if (is_service(job))
      return invalid_description("gpu-idle-limit: does not apply to a service. Use --idle");
    if (Status valid = validate_gpu_idle_limit(*limit); !valid.ok())
      return invalid_description("gpu-idle-limit: " + valid.error().message);
  }
  if (job.spec.pass_stdin && is_array)
    return invalid_description("stdin: the tasks of an array cannot share standard input");
  if (is_gang(job) && (job.spec.pass_stdin || job.spec.calls || job.max_failures))
    return invalid_description(
        "nodes: cannot be combined with --stdin, --max-failures or a function call");
  if (job.has_lines && (!is_array || job.tree.empty()))
    return invalid_description("each-line: the job must be an array and include its file of lines");
  for (const std::int32_t code : job.retry_on)
    if (code < 1 || code > 255)
      return invalid_description("retry-on: exit codes must be between 1 and 255, not " +
                                 std::to_string(code));
  if (!job.retry_on.empty() && job.retries == 0)
    return invalid_description("retry-on: requires --retries");
  if (job.max_failures == std::uint64_t{0})
    return invalid_description("max-failures: must be at least 1");
  if (!job.tree.empty() && job.tree.size() != 32)
    return invalid_description("tree: the ID has " + std::to_string(job.tree.size()) +
                               " bytes, not 32");
  if (job.on_loss == OnLoss::retry && (job.lease <= Duration{} || job.lease > longest_lease))
    return invalid_description("lease: must be greater than zero and at most " +
                               format_duration(longest_lease));
  if (job.after.size() > most_dependencies)
    return invalid_description("after: " + std::to_string(job.after.size()) +
                               " dependencies exceed the limit of " +
                               std::to_string(most_dependencies));
  for (const JobInput& input : *job.spec.inputs)
    if (std::ranges::find(job.after, input.job, &Dependency::job) == job.after.end())
      return invalid_description("data: job " + std::to_string(input.job.value) +
                                 " provides an input, but is not a dependency");
  if ((job.spec.batch->has_value() || *job.spec.has_long_command) && job.tree.empty())
    return invalid_description("the job's files must include its script or command");
  return validate_task_dependencies(job);
}

std::vector<std::string> shortened(const std::vector<std::string>& command) {
  std::vector<std::string> words;
  std::size_t left = 1000;
  for (const std::string& word : command) {
    const bool whole = word.size() < left;
    words.push_back(whole ? word : word.substr(0, left) + "...");
    if (!whole) break;
    left -= std::max<std::size_t>(word.size(), 1);
  }
  return words;
}

Status narrow_to(JobDescription& job, const std::vector<TaskRange>& tasks) {
  const auto none = Error{Code::not_found, "the job has no such tasks"};
  auto* array = std::get_if<Array>(&job.shape);
  if (array == nullptr || tasks.empty()) return none;
  // Each number once, however often it is named.
  const JobShape named = array_with(tasks, {});
  std::vector<TaskRange> own;
  for (const TaskRange& range : tasks_among(named, array->tasks))
    std::ranges::copy(tasks_among(job.shape, range), std::back_inserter(own));
  if (own.empty()) return none;
  for (const EnvironmentVariable& whole : slurm_variables_of(*array))
    if (std::ranges::count(job.spec.env, whole.name, &EnvironmentVariable::name) == 0)
      job.spec.env.push_back(whole);
  Array narrowed = array_with(std::move(own), array->limit);
  narrowed.grid = std::move(array->grid);
  *array = std::move(narrowed);
  return success();
}

std::vector<EnvironmentVariable> slurm_variables_of(const Array& array) {
  return {{"SLURM_ARRAY_TASK_COUNT", std::to_string(count_tasks(array))},
          {"SLURM_ARRAY_TASK_MIN", std::to_string(array.tasks.first.value)},
          {"SLURM_ARRAY_TASK_MAX", std::to_string(array.tasks.last.value)}};
}

Status validate_gpu_idle_limit(Duration limit) {
  if (limit >= seconds(1) && limit <= seconds(std::int64_t{365} * 86400)) return success();
  return Error{Code::invalid, "must be from 1s to 365d"};
}

JobDescription abridged(const JobDescription& job) {
  static_assert(
      job_field_count == 74,
      "a job has a new field. Decide whether abridged() keeps it for an ended job, "
      "whether interpreter_key() in interpreters.cc separates calls by it, and whether "
      "notification_for() in notification_jobs.cc and build_for() in build_jobs.cc pass it on");
  JobDescription row;
  row.spec.command = shortened(job.spec.command);
  row.spec.name = job.spec.name;
  row.spec.staging = job.spec.staging;
  row.spec.folder = job.spec.folder;
  row.spec.time_limit = job.spec.time_limit;
  row.spec.secrets = job.spec.secrets;
  if (job.spec.calls) row.spec.calls.emplace();
  if (const BatchScript* batch = job.spec.batch->get())
    row.spec.batch->emplace().labels =
        BatchLabels{batch->labels->partition, batch->labels->account};
  row.spec.has_long_command = job.spec.has_long_command;
  row.spec.port = job.spec.port;
  row.requirement.data = job.requirement.data;
  row.shape = job.shape;
  if (auto* gang = std::get_if<Gang>(&row.shape)) gang->own = {};
  row.tree = job.tree;
  row.has_lines = job.has_lines;
  row.checkpoint = job.checkpoint;
  row.submitted_by = job.submitted_by;
  row.notifies = job.notifies;
  row.builds_for = job.builds_for;
  return row;
}

bool JobSelector::takes(JobId job, JobId newest) const {
  switch (kind) {
    case Kind::last:
      return job == newest;
    case Kind::all:
      return true;
    case Kind::numbers:
      break;
  }
  return std::any_of(ranges.begin(), ranges.end(),
                     [&](const Range& range) { return range.first <= job && job <= range.last; });
}

Result<JobSelector> parse_job_selector(std::string_view text) {
  if (text == "last") return JobSelector{JobSelector::Kind::last, {}};
  if (const auto tasks = text.starts_with("last.") ? parse_numbers(text.substr(5)) : std::nullopt)
    return JobSelector{JobSelector::Kind::last, {}, TaskRange{{tasks->first}, {tasks->second}}};
  if (text == "all") return JobSelector{JobSelector::Kind::all, {}};
  if (text.size() > 1 && text[0] == 'L' && is_digit(text[1]))
    return not_a_selector(
        text,
        "It identifies a local run, which only 'gpl history', 'gpl get' and 'gpl forget' accept");
  JobSelector selector;
  for (const std::string_view each : split(text, ',')) {
    const std::optional<JobSelector::Range> range = parse_range(each);
    if (!range) return not_a_selector(text, "Use a form such as 5, 1-3,8, 5.17, last or all");
    selector.ranges.push_back(*range);
  }
  return selector;
}

std::vector<ContentId> trees_of(const JobDescription& job) {
  std::vector<ContentId> trees;
  for (const DataSet& set : job.requirement.data)
    if (std::find(trees.begin(), trees.end(), set.tree) == trees.end()) trees.push_back(set.tree);
  std::erase(trees, job.tree);
  if (!job.tree.empty()) trees.push_back(job.tree);
  return trees;
}

ContentId tree_of(const JobDescription& job, DataSet::Kind kind) {
  for (const DataSet& set : job.requirement.data)
    if (set.kind == kind) return set.tree;
  return {};
}

}  // namespace gpl
