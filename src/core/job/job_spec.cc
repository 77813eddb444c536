#include "gpl/core/job_spec.h"

#include <algorithm>

#include "core/job/job_checks.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/text.h"

namespace gpl {
namespace {

Status validate_command(const std::vector<std::string>& command) {
  if (command.empty()) return invalid_job("no command to run");
  if (command.front().empty()) return invalid_job("the command name is empty");
  for (const std::string& word : command) {
    if (word.contains('\0')) return invalid_job("command: a NUL byte follows " + before_nul(word));
  }
  return success();
}

Status validate_name(const std::string& name) {
  const auto is_control = [](char c) { return (c >= 0 && c < ' ') || c == '\x7f'; };
  if (std::any_of(name.begin(), name.end(), is_control))
    return invalid_job("name: a job name cannot contain control characters");
  return success();
}

Status validate_stage(const JobSpec& spec) {
  for (const std::string& path : spec.stage) {
    if (path.empty()) return invalid_job("stage: the path is empty");
    if (path.contains('\0')) return invalid_job("stage: a NUL byte follows " + before_nul(path));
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
    if (pattern.contains('\0'))
      return invalid_job("out: a NUL byte follows " + before_nul(pattern));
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
  for (const JobInput& input : inputs) {
    if (const std::optional<TaskRange>& tasks = *input.tasks;
        tasks && (tasks->first > tasks->last || tasks->last.value > last_task))
      return invalid_job("data: invalid range of tasks");
    const auto is_valid = [&](const InputLayer& layer) {
      return lies_in_a_folder(layer.path) && lies_in_a_folder(layer.name) &&
             is_at_or_below(layer.name, input.name) &&
             (!layer.tasks ||
              (layer.tasks->first <= layer.tasks->last && layer.tasks->last.value <= last_task));
    };
    for (const std::string* path : {&input.path, &input.name}) {
      if (path->size() > JobInput::max_path_bytes)
        return invalid_job("data: a path is longer than " +
                           std::to_string(JobInput::max_path_bytes) + " bytes");
      if (!lies_in_a_folder(*path) && !(*spec.is_session && input.is_overlay()))
        return invalid_job("data: " + before_nul(*path) +
                           " is not a path inside a job's directory");
    }
    for (const std::vector<InputLayer>* layers : {&*input.layers, &*input.omitted_layers}) {
      if (layers->size() > InputLayer::max_count)
        return invalid_job("data: a directory combines more than " +
                           counted(InputLayer::max_count, "set") +
                           " of files. Let one job copy it, and name that job");
      if (!std::ranges::all_of(*layers, is_valid)) return invalid_job("data: invalid layer");
    }
  }
  return success();
}

Status validate_needs(const JobSpec& spec) {
  constexpr std::size_t max_programs = 32;
  if (spec.needs->size() > max_programs)
    return invalid_job("needs: more than " + counted(max_programs, "program"));
  for (const std::string& name : *spec.needs)
    if (name.empty() || name.size() > WorkerData::max_path_bytes || name.contains('\0') ||
        (!name.starts_with('/') && name.find('/') != std::string::npos))
      return invalid_job("needs: expected a program's name or absolute path of at most " +
                         counted(WorkerData::max_path_bytes, "byte") + ", not " + in_quotes(name));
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
    if (!path.starts_with('/') || path.contains('\0'))
      return invalid_job("worker data: " + before_nul(path) + " is not an absolute path");
    if (name.empty()) continue;
    if (!lies_in_a_folder(name))
      return invalid_job("worker data: " + before_nul(name) +
                         " is not a path inside the job's directory");
  }
  return success();
}

Status validate_layout(const JobSpec& spec) {
  const JobLayout* layout = spec.layout->get();
  if (layout == nullptr) return success();
  const std::size_t depth = depth_of(layout->directory);
  if (std::max(layout->directory.size(), layout->path_users.size()) > JobLayout::max_text_bytes ||
      depth > max_parent_levels)
    return invalid_job("the current directory is nested too deeply: the limit is " +
                       std::to_string(max_parent_levels) + " levels");
  if (layout->links->size() > OutwardLink::max_count)
    return invalid_job("the job's directory links to too many file systems");
  const bool has_project = spec.folder.starts_with('/') && lies_in_a_folder(spec.folder.substr(1));
  if (spec.staging != StagingMode::copy || !lies_in_a_folder(layout->directory) || !has_project ||
      layout->project_levels >= std::min(depth, depth_of(spec.folder)))
    return invalid_job("the layout of the job's directory is invalid");
  return success();
}

Status validate_batch(const JobSpec& spec) {
  const BatchScript* batch = spec.batch->get();
  if (batch == nullptr) return success();
  for (const std::string* path : {&batch->directory, &batch->output, &batch->error, &*batch->input})
    if (path->contains('\0') || path->size() > JobInput::max_path_bytes)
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
      identity.contains('\0') || identity.size() > 2 * JobInput::max_path_bytes ||
      (!identity.empty() && spec.staging != StagingMode::none))
    return invalid_job("batch script: the identity of its directory is invalid");
  if (batch->tasks == 0 || batch->cpus_per_task == 0 ||
      std::max({batch->tasks, batch->cpus_per_task, batch->gpus_per_task}) > BatchScript::max_tasks)
    return invalid_job("batch script: task and CPU counts must be between 1 and " +
                       std::to_string(BatchScript::max_tasks));
  return success();
}

Status validate_stop(const JobSpec& spec) {
  const StopOptions* stop = spec.stop->get();
  if (stop == nullptr) return success();
  if (stop->grace && (*stop->grace < Duration{} || *stop->grace > StopOptions::max_grace))
    return invalid_job("grace: must be at most " + format_duration(StopOptions::max_grace));
  if (const std::optional<Duration>& limit = *stop->stall_limit;
      limit && (*limit < seconds(1) || *limit > longest_duration))
    return invalid_job("stall-limit: must be between 1s and " + format_duration(longest_duration));
  if (stop->signal == 0) return success();
  constexpr std::int32_t kill_signal = 9;
  constexpr std::int32_t stop_signal = 19;
  constexpr std::int32_t last_signal = 31;
  if (stop->signal < 0 || stop->signal > last_signal || stop->signal == kill_signal ||
      stop->signal == stop_signal)
    return invalid_job("signal: must be one that a program can handle, such as USR1");
  if (stop->lead <= Duration{} || stop->lead > StopOptions::max_lead)
    return invalid_job("signal: the time must be greater than zero and at most " +
                       format_duration(StopOptions::max_lead));
  if (stop->target != SignalTarget::usual)
    return *spec.batch ? success() : invalid_job("signal: only a batch script has steps");
  if (spec.time_limit && stop->lead >= *spec.time_limit)
    return invalid_job("signal: it is sent " + format_duration(stop->lead) +
                       " before the time limit, so the limit must be longer than that");
  return success();
}

}  // namespace

Status validate_env(const std::vector<EnvironmentVariable>& env) {
  for (const EnvironmentVariable& variable : env) {
    if (variable.name.empty())
      return invalid_job("env: a variable has no name (its value is " + before_nul(variable.value) +
                         ")");
    if (variable.name.contains('\0'))
      return invalid_job("env: a variable name contains a NUL byte after " +
                         before_nul(variable.name));
    if (variable.name.find('=') != std::string::npos)
      return invalid_job("env: " + quoted_word(variable.name) +
                         " is not a valid variable name because it contains '='");
    if (variable.value.contains('\0'))
      return invalid_job("env: the value of " + quoted_word(variable.name) +
                         " contains a NUL byte");
  }
  return success();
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
  const Status checks[] = {validate_command(spec.command),
                           validate_name(spec.name),
                           validate_env(spec.env),
                           validate_stage(spec),
                           validate_outputs(spec.outputs),
                           validate_inputs(spec),
                           validate_batch(spec),
                           validate_stop(spec),
                           validate_worker_data(spec),
                           validate_layout(spec),
                           validate_needs(spec)};
  for (const Status& check : checks) {
    if (!check.ok()) return check;
  }
  if (spec.time_limit && *spec.time_limit <= Duration{})
    return invalid_job("time limit: must be greater than zero");
  if (*spec.python_path && (*spec.python_path)->contains('\0'))
    return invalid_job("PYTHONPATH: contains a NUL byte");
  if (spec.umask->value_or(0) > 0777) return invalid_job("umask: must be at most 0777");
  return success();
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

}  // namespace gpl
