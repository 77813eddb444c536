#pragma once

#include <string>
#include <vector>

#include "gpl/client/job_choice.h"
#include "gpl/client/voice.h"
#include "gpl/views/json.h"

/// A grid's part of `gpl status JOB` and of failure reports. `chosen` is the user's selection, of
/// which the tasks of `job` count.
namespace gpl::client {

/// The parameters. "" without a grid.
std::string format_grid_status(Session& session, wire::JobSummary& job);
/// Null without a grid.
Json grid_status_json(Session& session, wire::JobSummary& job,
                      const std::vector<ChosenJob>& chosen);

/// Prints the values of the first failed tasks, if the job has a grid.
void report_failed_values(Session& session, JobId job, const Voice& voice);

}  // namespace gpl::client
