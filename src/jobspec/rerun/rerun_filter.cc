#include "gpl/jobspec/rerun_filter.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "gpl/client/fetch.h"
#include "gpl/core/text.h"
#include "gpl/wire/client_message.h"

namespace gpl::jobspec {
namespace {

using TaskRanges = std::vector<TaskRange>;

constexpr TaskRange every_task{TaskId{0}, TaskId{last_task}};

Result<TaskRanges> failed_tasks_of(const wire::JobSummary& job) {
  if (!client::has_failed(job)) return TaskRanges();
  if (job.tasks == 1) return TaskRanges{every_task};
  std::uint64_t known = 0;
  for (const TaskRange& range : job.failed_tasks) known += range.count();
  if (known < client::count_to_run_again(job))
    return Error{Code::unsupported, name_of_job(job.id) +
                                        " has too many failed tasks to select them individually. "
                                        "Omit --failed to rerun all tasks"};
  return job.failed_tasks;
}

bool needs_rerun(wire::MissingFiles::Cause cause) {
  using Cause = wire::MissingFiles::Cause;
  switch (cause) {
    case Cause::lost:
    case Cause::deleted:
    case Cause::damaged:
    case Cause::unverified:
      return true;
    case Cause::unreachable:
    case Cause::left_out:
    case Cause::interrupted:
      return false;
  }
  return false;
}

Result<TaskRanges> tasks_with_missing_files(client::Session& session, const wire::JobSummary& job,
                                            const client::Voice& voice) {
  if (*job.has_no_rows) {
    voice.say("--missing skips " + name_of_job(job.id) +
              ": it was submitted before the cluster kept records of output files");
    return TaskRanges();
  }
  const Result<client::JobFiles> files =
      client::JobFiles::ask(session, {job.id, std::nullopt, false, !job.ended_at});
  if (!files.ok()) return files.error();
  TaskRanges tasks;
  for (const wire::MissingFiles& missing : files.value().missing())
    if (needs_rerun(missing.cause))
      for (const TaskRange& ids : missing.tasks) tasks.push_back(array_tasks_of(ids));
  return tasks;
}

/// Returns ascending ranges that do not touch.
Result<TaskRanges> matching_tasks(client::Session& session, const wire::JobSummary& job,
                                  RerunFilter filter, const client::Voice& voice) {
  Result<TaskRanges> all = filter.failed ? failed_tasks_of(job) : TaskRanges();
  if (!all.ok()) return all;
  Result<TaskRanges> missing =
      filter.missing ? tasks_with_missing_files(session, job, voice) : TaskRanges();
  if (!missing.ok()) return missing;
  all.value().insert(all.value().end(), missing.value().begin(), missing.value().end());
  std::ranges::sort(all.value());
  TaskRanges merged;
  for (const TaskRange& range : all.value()) {
    if (!merged.empty() && range.first.value <= merged.back().last.value + 1)
      merged.back().last = std::max(merged.back().last, range.last);
    else
      merged.push_back(range);
  }
  return merged;
}

}  // namespace

Result<std::vector<client::ChosenJob>> select_for_rerun(
    client::Session& session, const std::vector<client::ChosenJob>& chosen, RerunFilter filter,
    const client::Voice& voice) {
  std::vector<client::ChosenJob> selected;
  std::optional<JobId> previous;
  Result<TaskRanges> matching = TaskRanges();
  for (const client::ChosenJob& each : chosen) {
    if (std::exchange(previous, each.job.id) != each.job.id)
      matching = matching_tasks(session, each.job, filter, voice);
    if (!matching.ok()) return matching.error();
    if (matching.value().empty()) continue;
    wire::JobSummary job = each.job;
    job.failed_tasks = TaskRanges();  // every selected range gets a copy of the summary
    if (job.tasks == 1 || (job.description && is_single_gang(*job.description))) {
      selected.push_back({std::move(job), each.tasks});
      continue;
    }
    const TaskRange among = each.tasks.value_or(every_task);
    for (const TaskRange& range : matching.value()) {
      const TaskRange both{std::max(range.first, among.first), std::min(range.last, among.last)};
      if (both.first <= both.last) selected.push_back({job, both});
    }
  }
  return selected;
}

}  // namespace gpl::jobspec
