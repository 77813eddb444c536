#pragma once

#include <optional>
#include <string>
#include <vector>

#include "gpl/client/compared_runs.h"
#include "gpl/views/json.h"

/// The rows that `gpl status` has for the tasks of sweeps.
namespace gpl::client {

struct TaskStatus {
  ComparedRun run;
  std::string latest_line = {};  ///< printable
};

struct TaskStatuses {
  std::vector<TaskStatus> tasks;
  std::uint64_t omitted = 0;  ///< beyond the limit
};

/// Covers the first thousand tasks of the chosen arrays that the caller may read, which must be
/// listed with details.
Result<TaskStatuses> read_task_statuses(Session& session, const std::vector<ChosenJob>& chosen);

/// A table. With a `width`, the latest lines are cut to fit.
std::string task_status_text(const TaskStatuses& statuses, std::optional<std::size_t> width);
/// An array with the tasks of one job.
Json task_status_json(const TaskStatuses& statuses, JobId job);

}  // namespace gpl::client
