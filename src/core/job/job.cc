#include "gpl/core/job.h"

#include <algorithm>
#include <cstddef>
#include <string>
#include <string_view>
#include <utility>

#include "core/job/job_checks.h"
#include "gpl/core/consumers.h"
#include "gpl/core/grid.h"
#include "gpl/core/job_fields.h"
#include "gpl/core/job_kind.h"
#include "gpl/core/service.h"
#include "gpl/core/text.h"

namespace gpl {
namespace {

/// A task is queued again only after it, and a peer is given up only then.
constexpr Duration longest_lease = seconds(86400);

Status validate_checkpoint(const JobDescription& job) {
  if (!job.checkpoint) return success();
  if (*job.checkpoint->generation != Generation::latest && !*job.checkpoint->resumes)
    return invalid_job("generation: requires --resume");
  if (const auto origin = unsaved_origin(job);
      origin && std::ranges::count(job.after, *origin, &Dependency::job) == 0)
    return invalid_job("generation: the job that left the files is not a dependency");
  // The other nodes would combine their newer files with the saved ones of node 0.
  if (*job.checkpoint->generation == Generation::unsaved && *job.checkpoint->is_pattern &&
      is_gang(job))
    return invalid_job("generation: with --nodes, only a directory can resume from unsaved files");
  if (!lies_in_a_folder(job.checkpoint->folder) &&
      !(*job.checkpoint->is_pattern && job.checkpoint->folder == "."))
    return invalid_job("checkpoint: " + before_nul(job.checkpoint->folder) +
                       " is not a subdirectory of the job's directory. Use a relative path "
                       "such as ckpt or runs/ckpt");
  if (joined(*job.checkpoint->resume_arguments, "").contains('\0'))
    return invalid_job("resume-args: an argument cannot contain NUL");
  if (job.checkpoint->every < seconds(1) || job.checkpoint->every > longest_duration)
    return invalid_job("checkpoint-every: must be between 1s and " +
                       format_duration(longest_duration));
  const std::uint64_t nodes = is_gang_array(job) ? count_tasks(*gang_of(job.shape)) : 1;
  if (count_tasks(job.shape) * nodes > CheckpointWish::most_tasks)
    return invalid_job("checkpoint: a job with checkpoints can have at most " +
                       counted(CheckpointWish::most_tasks, nodes > 1 ? "node" : "task"));
  return success();
}

Status validate_task_dependencies(const JobDescription& job) {
  for (const Dependency& dependency : job.after) {
    if (dependency.after != After::each) continue;
    if (!std::holds_alternative<Array>(job.shape))
      return invalid_job("after: the condition :each requires --array or --each-line");
    const auto needs_all_tasks = [&](const JobInput& input) {
      return input.job == dependency.job && !*input.is_by_task;
    };
    if (std::ranges::any_of(*job.spec.inputs, needs_all_tasks))
      return invalid_job(
          "after: the condition :each cannot be combined with --data from the same job, which "
          "waits for all of its tasks. Use :ok instead");
  }
  return success();
}

}  // namespace

Status validate(const JobDescription& job) {
  Status spec = validate(job.spec);
  if (!spec.ok()) return spec;
  // A larger index would give a task the SLURM_JOB_ID of another job's task.
  if (const auto* array = std::get_if<Array>(&job.shape);
      array != nullptr && array->tasks.last.value > 999'999 && *job.spec.batch &&
      *(*job.spec.batch)->is_in_place)
    return invalid_job("--array: the highest index is 999999");
  if (job.submitted_by->size() > JobDescription::max_submitted_by_bytes)
    return invalid_job("the submitter's name is longer than " +
                       std::to_string(JobDescription::max_submitted_by_bytes) + " bytes");
  if (job.notify->size() > JobDescription::max_notify_bytes ||
      job.notify->find('\0') != std::string::npos)
    return invalid_job("notify: the command must have at most " +
                       std::to_string(JobDescription::max_notify_bytes) +
                       " bytes and no NUL. Put it into a script");
  if (job.spec.time_limit > longest_duration)
    return invalid_job("time limit: must be at most " + format_duration(longest_duration));
  Status requirement = validate(job.requirement);
  if (!requirement.ok()) return requirement;
  if (Status permitted = check_kind(kind_of(job)); !permitted.ok()) return permitted;
  if (*job.requirement.image && !job.spec.needs->empty())
    return invalid_job("needs: a job with --image has only the programs of its image");
  if (job.requirement.python && job.requirement.python->travels &&
      tree_of(job, DataSet::Kind::python).empty())
    return invalid_job(
        "environment: the job needs its Python environment transferred, but does not include its "
        "files");
  if (job.spec.calls && job.spec.calls->size() > most_inline_calls_bytes)
    return invalid_job("function: inline calls are limited to " +
                       counted(most_inline_calls_bytes, "byte"));
  if ((*job.spec.call_format != CallFormat::plain || *job.spec.is_generator) && !job.spec.calls)
    return invalid_job("function: a call format requires calls");
  if (Status shape = validate_shape(job.shape); !shape.ok()) return shape;
  const bool is_array = std::holds_alternative<Array>(job.shape);
  if (Status points = validate_grid_job(job); !points.ok()) return points;
  if (Status served = validate_service_options(job); !served.ok()) return served;
  if (Status kept = validate_checkpoint(job); !kept.ok()) return kept;
  // A node survives only these: HUP, INT, QUIT, USR1 and USR2.
  constexpr std::int32_t gang_signals[] = {0, 1, 2, 3, 10, 12};
  if (is_gang(job) && *job.spec.stop && (*job.spec.stop)->target == SignalTarget::usual &&
      std::ranges::count(gang_signals, (*job.spec.stop)->signal) == 0)
    return invalid_job("signal: with --nodes, use USR1, USR2, INT, HUP or QUIT");
  if (job.spec.terminal && !job.spec.pass_stdin)
    return invalid_job("tty: a terminal requires standard input");
  if (const std::optional<Duration>& limit = *job.gpu_idle_limit)
    if (Status valid = validate_gpu_idle_limit(*limit); !valid.ok())
      return invalid_job("gpu-idle-limit: " + valid.error().message);
  if (job.has_lines && (!is_array || job.tree.empty()))
    return invalid_job("each-line: the job must be an array and include its file of lines");
  if (*job.line_use != LineUse::argument && !job.has_lines)
    return invalid_job("each-file and chunk: the job must include its list of tasks");
  if (*job.line_use == LineUse::argument && !tree_of(job, DataSet::Kind::task_files).empty())
    return invalid_job("data: files for each task require --each-file or --chunk");
  for (const std::int32_t code : job.retry_on)
    if (code < 1 || code > 255)
      return invalid_job("retry-on: exit codes must be between 1 and 255, not " +
                         std::to_string(code));
  if (!job.retry_on.empty() && job.retries == 0) return invalid_job("retry-on: requires --retries");
  if (job.max_failures == std::uint64_t{0}) return invalid_job("max-failures: must be at least 1");
  if (!job.tree.empty() && job.tree.size() != 32)
    return invalid_job("tree: the ID has " + std::to_string(job.tree.size()) + " bytes, not 32");
  if (job.on_loss == OnLoss::retry && (job.lease <= Duration{} || job.lease > longest_lease))
    return invalid_job("lease: must be greater than zero and at most " +
                       format_duration(longest_lease));
  if (job.after.size() > most_dependencies)
    return invalid_job("after: " + std::to_string(job.after.size()) +
                       " dependencies exceed the limit of " + std::to_string(most_dependencies));
  for (const JobInput& input : *job.spec.inputs)
    for (const JobId other : jobs_of(input))
      if (std::ranges::find(job.after, other, &Dependency::job) == job.after.end())
        return invalid_job("data: job " + std::to_string(other.value) +
                           " provides an input, but is not a dependency");
  if ((job.spec.batch->has_value() || *job.spec.has_long_command) && job.tree.empty())
    return invalid_job("the job's files must include its script or command");
  return validate_task_dependencies(job);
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
  narrowed.gang = std::move(array->gang);
  *array = std::move(narrowed);
  return success();
}

Status validate_gpu_idle_limit(Duration limit) {
  if (limit >= seconds(1) && limit <= seconds(std::int64_t{365} * 86400)) return success();
  return Error{Code::invalid, "must be from 1s to 365d"};
}

JobDescription abridged(const JobDescription& job) {
  JobDescription row;
  copy_fields(FieldUse::history, job, row);
  row.spec.command = shortened(job.spec.command);
  if (job.spec.calls) row.spec.calls.emplace();
  if (const BatchScript* batch = job.spec.batch->get())
    row.spec.batch->emplace().labels =
        BatchLabels{batch->labels->partition, batch->labels->account};
  if (auto* gang = std::get_if<Gang>(&row.shape)) gang->own = {};
  if (is_gang_array(row)) (*std::get<Array>(row.shape).gang)->own = {};
  return row;
}

std::vector<ContentId> trees_of(const JobDescription& job) {
  std::vector<ContentId> trees;
  for (const DataSet& set : job.requirement.data)
    if (std::find(trees.begin(), trees.end(), set.tree) == trees.end()) trees.push_back(set.tree);
  if (!job.spec.variables_tree->empty()) trees.push_back(*job.spec.variables_tree);
  std::erase(trees, job.tree);
  if (!job.tree.empty()) trees.push_back(job.tree);
  return trees;
}

ContentId tree_of(const JobDescription& job, DataSet::Kind kind) {
  for (const DataSet& set : job.requirement.data)
    if (set.kind == kind) return set.tree;
  return {};
}

std::vector<JobId> jobs_of(const JobInput& input) {
  std::vector<JobId> jobs = {input.job};
  for (const InputLayer& layer : *input.layers) jobs.push_back(layer.job);
  return jobs;
}

void depend_on_inputs(JobDescription& job) {
  for (const JobInput& input : *job.spec.inputs)
    for (const JobId other : jobs_of(input))
      if (std::ranges::count(job.after, other, &Dependency::job) == 0)
        job.after.push_back({other, After::any});
}

}  // namespace gpl
