#include "peer/clients/output/output_gaps.h"

#include <cstddef>
#include <map>
#include <utility>
#include <variant>

#include "gpl/core/copies.h"
#include "gpl/core/job.h"
#include "gpl/core/text.h"
#include "peer/base/task_ranges.h"

namespace gpl::peer {
namespace {

constexpr std::size_t max_named_gaps = 5;

std::string format_output_gap(const JobRecord& job, const OutputGap& gap) {
  const bool is_unspecific = gap.tasks.empty() && is_spread(*job.description);
  const std::string subject = (is_unspecific ? "some output of " : "the output of ") +
                              describe_tasks(job, merge_task_ranges(gap.tasks));
  switch (gap.cause) {
    case OutputGap::Cause::unreachable:
      return subject + " is on " + gap.machines + ", which is unreachable";
    case OutputGap::Cause::lost:
      return subject + " was lost with machine " + gap.machines;
    case OutputGap::Cause::unreadable:
      return subject + " is incomplete on " + gap.machines + " (" + gap.detail + ")";
    case OutputGap::Cause::deleted:
      break;
  }
  return subject + " is no longer stored: it was deleted from " + gap.machines;
}

}  // namespace

std::vector<ExpectedOutput> expected_output(const ClusterState& state, const JobRecord& job,
                                            const std::optional<TaskRange>& tasks,
                                            bool unfinished) {
  std::vector<ExpectedOutput> expected;
  const auto add_unknown = [&](PeerId worker, TaskRange range, std::optional<TaskRange> among) {
    if (const std::optional<TaskRange> clipped = clip_tasks(range, among))
      expected.push_back({worker, {}, {*clipped}});
  };
  for (const StoredTasks& row : selected_rows(state, job.id, tasks)) {
    if (row.results.has_output) {
      expected.push_back(
          {row.worker, copies_of(row, CopyKind::output), {row.tasks}, row.placing.attempt});
    } else if (unfinished) {
      // These tasks were lost, or were cancelled without a report from their worker.
      for (const EndedTasks& ended : state.ended(job.id, row.tasks))
        if (!has_begun(ended.outcome) && !std::holds_alternative<FailedToStart>(ended.outcome))
          add_unknown(row.worker, ended.tasks, row.tasks);
    }
  }
  if (!unfinished) return expected;
  for (const AttemptId id : state.placed_of(job.id)) {
    const PlacedTasks& placed = *state.find_placed(id);
    for (const TaskRange& range : placed.tasks) add_unknown(placed.peer, range, tasks);
  }
  return expected;
}

std::string format_output_gaps(const JobRecord& job, const std::vector<OutputGap>& gaps) {
  std::map<std::pair<OutputGap::Cause, std::string>, OutputGap> groups;
  for (const OutputGap& gap : gaps) {
    const auto [group, is_new] = groups.try_emplace({gap.cause, gap.machines}, gap);
    std::vector<TaskRange>& tasks = group->second.tasks;
    if (!is_new) tasks.insert(tasks.end(), gap.tasks.begin(), gap.tasks.end());
  }
  std::vector<std::string> parts;
  for (const auto& [key, gap] : groups)
    if (parts.size() < max_named_gaps) parts.push_back(format_output_gap(job, gap));
  if (groups.size() > parts.size()) parts.emplace_back("output of other machines is missing too");
  const bool may_return =
      !groups.empty() && groups.begin()->second.cause == OutputGap::Cause::unreachable;
  return joined(parts, "; ") + (may_return ? ". Try again when it is back" : "");
}

}  // namespace gpl::peer
