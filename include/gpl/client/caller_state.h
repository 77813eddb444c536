#pragma once

#include <string>

#include "gpl/client/submission.h"
#include "gpl/config/configuration.h"

/// The state that a job inherits from its submitter. See docs/internals/variables.md.
namespace gpl::client {

/// Appends an argument of --env. NAME alone takes the caller's value, or nothing if there is none.
void add_variable(JobSpec& spec, const std::string& given);

/// Puts the variables that match `forward_env` before the job's own.
void forward_variables(JobSpec& spec, const config::Configuration& configuration);

/// Reads this process's state, unless the job has one. Call it before `choose_python`.
void capture_caller(JobDescription& job);

/// Reduces that state to what the job gets. Call it once its queue and environments are chosen.
/// Code::invalid if the command would be another program than the caller's.
Status settle_caller(SubmissionRequest& request);

/// Names the credentials that the job did not get, and the remedy. Returns "" if there are none.
std::string format_withheld(const JobSpec& spec);

}  // namespace gpl::client
