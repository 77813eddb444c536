#include "gpl/core/job_shape.h"

#include <algorithm>

#include "core/job/job_checks.h"
#include "gpl/core/text.h"

namespace gpl {
namespace {

struct Shapes {
  Status operator()(const Single&) const { return success(); }
  Status operator()(const Array& array) const {
    const auto& [first, last] = array.tasks;
    if (first > last)
      return invalid_job("array: the last task (" + std::to_string(last.value) +
                         ") is lower than the first (" + std::to_string(first.value) + ")");
    if (last.value > last_task)
      return invalid_job("array: task numbers must be at most " + std::to_string(last_task));
    if (array.gaps.size() > Array::most_gaps)
      return invalid_job(
          "array: more than " + std::to_string(Array::most_gaps) +
          " gaps between task numbers. Put the numbers in a file and use --each-line");
    TaskId next = first;
    for (const TaskRange& gap : array.gaps) {
      if (gap.first <= next || gap.last < gap.first || last <= gap.last)
        return invalid_job(
            "array: gaps must be in ascending order and between the first and last task");
      next = TaskId{gap.last.value + 1};
    }
    if (count_tasks(array) > most_tasks)
      return invalid_job("array: " + std::to_string(count_tasks(array)) +
                         " tasks exceed the limit of " + std::to_string(most_tasks) +
                         ". Give each task more of the work");
    if (array.limit == std::uint64_t{0})
      return invalid_job("array: the limit on concurrent tasks must be at least 1");
    if (!*array.gang) return success();
    if (last > last_gang_task)
      return Error{Code::invalid, "array: with --nodes, task numbers must be at most " +
                                      std::to_string(last_gang_task.value)};
    return (*this)(**array.gang);
  }
  Status operator()(const Gang& gang) const {
    if (gang.nodes == 0) return invalid_job("nodes: must be at least 1");
    if (std::uint64_t{gang.nodes} + gang.more_nodes > Gang::most_of_any ||
        gang.ranks_per_node > Gang::most_of_any)
      return invalid_job(
          "nodes: the number of nodes and the number of ranks per node must each be at most " +
          std::to_string(Gang::most_of_any));
    if (gang.start_timeout <= Duration{} || gang.start_timeout > longest_duration)
      return invalid_job("start-timeout: must be greater than zero and at most " +
                         format_duration(longest_duration));
    return gang.own ? validate_env(gang.own->env) : success();
  }
  Status operator()(const Service& service) const {
    if (service.replicas == 0 ||
        std::max(service.replicas, *service.peak_replicas) > Service::max_replicas)
      return invalid_job("replicas: must be between 1 and " +
                         std::to_string(Service::max_replicas));
    return success();
  }
};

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

}  // namespace

Status validate_shape(const JobShape& shape) { return std::visit(Shapes{}, shape); }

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

void set_gang(JobShape& shape, Gang gang) {
  if (auto* array = std::get_if<Array>(&shape))
    *array->gang = std::move(gang);
  else
    shape = std::move(gang);
}

std::vector<TaskRange> tasks_among(const JobShape& shape, TaskRange numbers) {
  if (is_node_id(numbers.first)) {
    const Gang* gang = std::holds_alternative<Array>(shape) ? gang_of(shape) : nullptr;
    const std::uint32_t node = node_number_of(numbers.first);
    if (gang == nullptr || numbers.first != numbers.last || node == 0 ||
        node >= gang->nodes + gang->more_nodes ||
        tasks_among(shape, array_tasks_of(numbers)).empty())
      return {};
    return {numbers};
  }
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

std::vector<EnvironmentVariable> slurm_variables_of(const Array& array) {
  return {{"SLURM_ARRAY_TASK_COUNT", std::to_string(count_tasks(array))},
          {"SLURM_ARRAY_TASK_MIN", std::to_string(array.tasks.first.value)},
          {"SLURM_ARRAY_TASK_MAX", std::to_string(array.tasks.last.value)}};
}

}  // namespace gpl
