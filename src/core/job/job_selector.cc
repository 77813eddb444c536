#include "gpl/core/job_selector.h"

#include <algorithm>

#include "core/job/job_checks.h"
#include "gpl/core/node_id.h"
#include "gpl/core/text.h"

namespace gpl {
namespace {

Error not_a_selector(std::string_view text, std::string_view why) {
  return Error{Code::invalid, "'" + std::string(text) + "' is not a job ID. " + std::string(why)};
}

/// "7", "3-9", or "7.1" for a further node of task 7.
std::optional<std::pair<std::uint64_t, std::uint64_t>> parse_task_ids(std::string_view text) {
  const std::size_t point = text.find('.');
  if (point == text.npos) return parse_numbers(text);
  const auto task = number_in<std::uint64_t>(text.substr(0, point));
  const auto node = number_in<std::uint64_t>(text.substr(point + 1)).value_or(0);
  if (!task || *task > last_gang_task.value || node == 0 || node >= node_ids_per_task)
    return std::nullopt;
  const TaskId id = id_of_node({*task}, node);
  return std::pair(id.value, id.value);
}

std::optional<JobSelector::Range> parse_range(std::string_view text) {
  const std::size_t point = text.find('.');
  const auto jobs = parse_numbers(text.substr(0, point));
  if (!jobs || jobs->first == 0) return std::nullopt;
  JobSelector::Range range{{jobs->first}, {jobs->second}, std::nullopt};
  if (point == text.npos) return range;
  const auto tasks = parse_task_ids(text.substr(point + 1));
  if (!tasks || jobs->first != jobs->second) return std::nullopt;
  range.tasks = TaskRange{{tasks->first}, {tasks->second}};
  return range;
}

}  // namespace

std::optional<std::pair<std::uint64_t, std::uint64_t>> parse_numbers(std::string_view text) {
  const std::size_t dash = text.find('-');
  const auto first = number_in<std::uint64_t>(text.substr(0, dash));
  const auto last = dash == text.npos ? first : number_in<std::uint64_t>(text.substr(dash + 1));
  if (!first || !last || *last < *first) return std::nullopt;
  return std::pair(*first, *last);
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
  // "last.1.2" is not a selector, because earlier releases accept it as a name.
  if (const auto tasks = text.starts_with("last.") ? parse_numbers(text.substr(5)) : std::nullopt)
    return JobSelector{JobSelector::Kind::last, {}, TaskRange{{tasks->first}, {tasks->second}}};
  if (text == "all") return JobSelector{JobSelector::Kind::all, {}};
  std::string numbers(text);
  if (text.starts_with('L')) std::erase(numbers, 'L');
  JobSelector selector;
  for (const std::string_view each : split(numbers, ',')) {
    const std::optional<JobSelector::Range> range = parse_range(each);
    if (!range) return not_a_selector(text, "Use a form such as 5, 1-3,8, 5.17, last or all");
    selector.ranges.push_back(*range);
  }
  return selector;
}

}  // namespace gpl
