#include "jobspec/rerun/rerun_shape.h"

#include <utility>

#include "gpl/core/grid.h"
#include "gpl/core/job_kind.h"
#include "jobspec/grid_placeholders.h"

namespace gpl::jobspec {
namespace {

constexpr std::string_view gang_option_names = "nodes ranks-per-node launcher start-timeout";
constexpr std::string_view list_option_names = "each-line grid grid-file";

bool names_task_numbers(const cli::ParsedOptions& options) {
  return options.has("array") && !options.last("array").starts_with('%');
}

/// Whether --array refers to tasks that the reader does not know about.
bool refers_to_old_tasks(const JobDescription& old, const cli::ParsedOptions& options) {
  return options.has("array") && std::holds_alternative<Array>(old.shape) &&
         !options.has("each-line") &&
         (old.has_lines || grid_of(old) != nullptr || !names_task_numbers(options));
}

/// Returns "" if the options fit the job.
std::string shape_conflict(const JobDescription& old, const cli::ParsedOptions& options,
                           const Rerun& rerun) {
  const bool for_gang = has_any_of(options, gang_option_names);
  const bool for_array = options.has("array") || has_any_of(options, list_option_names);
  const bool is_array = std::holds_alternative<Array>(old.shape);
  const bool has_grid = grid_of(old) != nullptr;
  const JobKind kind = kind_of(*rerun.job.description);  // `old` may have --environment none
  if (kind.has_any({JobTrait::service, JobTrait::session, JobTrait::call}) &&
      (for_gang || for_array))
    return "this kind of job takes no options for arrays or multi-node jobs. " +
           std::string(option_alternative(kind, {for_gang ? JobTrait::nodes : JobTrait::array}));
  if (Status permitted = check_kind(kind.with({JobTrait::new_nodes})); for_gang && !permitted.ok())
    return permitted.error().message;
  if ((has_grid && options.has("each-line")) ||
      (old.has_lines && has_any_of(options, "grid grid-file")))
    return check_kind({JobTrait::grid, JobTrait::each_line}).error().message;
  if (has_any_of(options, "each-file chunk skip-existing") ||
      (*old.line_use != LineUse::argument && options.has("each-line")))
    return "a rerun keeps the files or chunks of its tasks. To choose others, use 'gpl submit'";
  const bool renumbers =
      has_any_of(options, "each-line grid-file") || (options.has("grid") && !has_grid);
  if (!rerun.tasks.empty() && (renumbers || names_task_numbers(options)))
    return "a new list of tasks cannot be combined with JOB.TASK, --failed or --missing. Rerun the "
           "whole job";
  if (rerun.resumes && (renumbers || (for_array && !is_array)))
    return "--resume: checkpoints belong to task numbers, so keep the list of tasks or omit "
           "--resume";
  return "";
}

bool is_grid_table(const GridAxis& axis) { return axis.names.size() > 1 || axis.attached_rows > 0; }

/// A parameter keeps its position, so that tasks keep their numbers if it has as many values.
Result<Grid> merge_grids(const Grid& old, const Grid& given, bool has_file) {
  Grid merged = old;
  for (const GridAxis& axis : given.axes) {
    const auto shares_name = [&](const GridAxis& other) {
      return std::ranges::find_first_of(other.names, axis.names) != other.names.end();
    };
    if (has_file && &axis == &given.axes.front()) {
      std::erase_if(merged.axes, [&](const GridAxis& other) {
        return is_grid_table(other) || shares_name(other);
      });
      merged.axes.insert(merged.axes.begin(), axis);
    } else if (const auto same = std::ranges::find_if(merged.axes, shares_name);
               same == merged.axes.end()) {
      merged.axes.push_back(axis);
    } else if (same->names.size() == 1) {
      *same = axis;
    } else {
      return Error{Code::invalid, "--grid: " + in_quotes(axis.names.front()) +
                                      " is a column of the job's --grid-file. Pass a new file"};
    }
  }
  if (Status valid = validate(merged); !valid.ok()) return valid.error();
  return merged;
}

/// A file with one column is stored like a --grid. A new file replaces it if the job no longer uses
/// its parameter, which would otherwise repeat every task.
Array without_replaced_column(const JobDescription& old, const JobSpec& spec, bool has_file) {
  Array array = std::get<Array>(old.shape);
  std::vector<GridAxis>& axes = (*array.grid)->axes;
  const std::string name = axes.front().names.front();
  if (has_file && uses_parameter(text_with_placeholders(old.spec, {}), name) &&
      !uses_parameter(text_with_placeholders(spec, {}), name))
    axes.erase(axes.begin());
  return array;
}

/// Numbers the combinations of the parameters that are not among `given`.
class KeptParameters {
 public:
  KeptParameters(const Grid& grid, const Grid& given) {
    for (const GridAxis& axis : grid.axes)
      axes_.emplace(axes_.begin(), count_points(axis),
                    std::ranges::count(given.axes, axis.names, &GridAxis::names) == 0);
  }
  std::uint64_t of(TaskId task) const {
    std::uint64_t combination = 0;
    for (const auto& [points, is_kept] : axes_) {
      if (is_kept) combination = combination * points + task.value % points;
      task.value /= points;
    }
    return combination;
  }

 private:
  std::vector<std::pair<std::uint64_t, bool>> axes_;  ///< the fastest first
};

/// The points of `merged` that agree with one of the old tasks in all unchanged parameters.
std::vector<TaskRange> corresponding_points(const Array& old, const Grid& merged,
                                            const Grid& given) {
  const KeptParameters before(**old.grid, given);
  std::vector<bool> is_selected(count_points(**old.grid));
  for (const TaskRange& range : tasks_among(old, old.tasks))
    for (TaskId task = range.first; task <= range.last; ++task.value)
      is_selected[before.of(task)] = true;
  const KeptParameters after(merged, given);
  std::vector<TaskRange> points;
  const std::uint64_t count = count_points(merged);
  for (TaskId task; task.value < count; ++task.value) {
    if (!is_selected[after.of(task)]) continue;
    if (points.empty() || points.back().last.value + 1 < task.value) points.push_back({task, task});
    points.back().last = task;
  }
  return points;
}

/// `array` has the grid of the new options alone.
Status merge_grid_tasks(Array& array, const Array& old, bool has_file, bool resumes) {
  const Grid given = **array.grid;
  const Result<Grid> merged = merge_grids(**old.grid, given, has_file);
  if (!merged.ok()) return merged.error();
  const std::vector<GridAxis>& before = (*old.grid)->axes;
  for (std::size_t i = 0; resumes && i < merged.value().axes.size(); ++i)
    if (count_points(merged.value().axes[i]) != (i < before.size() ? count_points(before[i]) : 1))
      return Error{Code::invalid,
                   "--resume: checkpoints belong to task numbers, so each parameter must keep its "
                   "number of values"};
  const TaskRange all{TaskId{0}, TaskId{count_points(merged.value()) - 1}};
  Boxed<Gang> gang = std::move(*array.gang);
  array = array_with(has_file ? std::vector{all} : corresponding_points(old, merged.value(), given),
                     old.limit);
  *array.grid = merged.value();
  array.gang = std::move(gang);
  return success();
}

Status select_old_tasks(JobDescription& job, const cli::ParsedOptions& changes) {
  auto& array = std::get<Array>(job.shape);
  Result<Array> named = parse_array(changes.last("array"), array.tasks);
  if (!named.ok()) return Error{Code::invalid, "--array: " + named.error().message};
  if (named.value().limit) array.limit = named.value().limit;
  if (!names_task_numbers(changes)) return success();
  if (named.value().tasks.first < array.tasks.first || named.value().tasks.last > array.tasks.last)
    return Error{Code::invalid, "--array: the job has only tasks " +
                                    std::to_string(array.tasks.first.value) + " to " +
                                    std::to_string(array.tasks.last.value)};
  return narrow_to(job, tasks_among(named.value(), named.value().tasks));
}

/// The user's launcher file is read again only for another launcher or another program.
bool keeps_launcher(const JobDescription& old, const cli::ParsedOptions& changes) {
  return !changes.has("launcher") &&
         (!gang_of(old.shape)->launcher.empty() || changes.rest.empty() ||
          changes.rest.front() == old.spec.command.front());
}

}  // namespace

Status prepare_shape(JobRequest& request, cli::ParsedOptions& options, const Rerun& rerun) {
  JobDescription& job = request.job;
  if (const std::string conflict = shape_conflict(job, options, rerun); !conflict.empty())
    return Error{Code::invalid, conflict};
  if (refers_to_old_tasks(job, options)) options.values.erase("array");
  if (options.has("array") || has_any_of(options, list_option_names)) {
    std::erase_if(job.spec.env, [](const EnvironmentVariable& each) {
      return each.name.starts_with("SLURM_ARRAY_TASK_");
    });
    job.spec.skips_empty_lines = false;
  }
  if (const Gang* gang = gang_of(job.shape)) {
    if (!options.has("nodes"))
      options.values["nodes"] = {std::to_string(gang->nodes) + "-" +
                                 std::to_string(gang->nodes + gang->more_nodes)};
    if (keeps_launcher(job, options)) options.values["launcher"] = {"plain"};
  }
  return success();
}

Status merge_shape(JobRequest& request, const JobDescription& old,
                   const cli::ParsedOptions& changes, const Rerun& rerun) {
  JobDescription& job = request.job;
  if (const Gang* before = gang_of(old.shape)) {
    Gang gang = *gang_of(job.shape);
    const Gang given = gang;
    if (keeps_launcher(old, changes)) gang = *before;
    gang.nodes = given.nodes;
    gang.more_nodes = given.more_nodes;
    gang.ranks_per_node = (changes.has("ranks-per-node") ? given : *before).ranks_per_node;
    const Gang& timed = changes.has("start-timeout") ? given : *before;
    gang.start_timeout = timed.start_timeout;
    gang.extends_start_timeout = timed.extends_start_timeout;
    set_gang(job.shape, std::move(gang));
  }
  if (auto* service = std::get_if<Service>(&job.shape);
      service != nullptr && changes.has("on-loss"))
    (*service->options)->has_loss_policy = true;
  const auto* before = std::get_if<Array>(&old.shape);
  if (before == nullptr) return success();
  auto& array = std::get<Array>(job.shape);
  if (!array.limit) array.limit = before->limit;
  if (names_task_numbers(changes)) job.continues = rerun.continues;
  if (has_any_of(changes, list_option_names)) job.continues = JobId{};
  const bool has_file = changes.has("grid-file");
  if (*before->grid && has_any_of(changes, "grid grid-file"))
    if (Status merged = merge_grid_tasks(array, without_replaced_column(old, job.spec, has_file),
                                         has_file, rerun.resumes);
        !merged.ok())
      return merged;
  if (refers_to_old_tasks(old, changes))
    if (Status selected = select_old_tasks(job, changes); !selected.ok()) return selected;
  if (!*array.grid) return success();
  if (*before->grid && (has_any_of(changes, "grid grid-file") || !changes.rest.empty()))
    if (Status spelled = check_grid_placeholders(job, changes); !spelled.ok()) return spelled;
  return check_task_commands(job.spec.command, **array.grid);
}

}  // namespace gpl::jobspec
