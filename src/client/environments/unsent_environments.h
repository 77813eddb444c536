#pragma once

#include <string>

#include "gpl/client/submission.h"
#include "gpl/probe/python_env.h"

/// Finds and reports the parts of the caller's conda and pixi environments that a job will lack.
namespace gpl::client {

/// Returns the real path of a conda environment, or "" for conda's base and any other path.
std::string conda_root_of(const std::string& path);

/// Whether the shell takes the command or one of --needs from the environment at this real path.
bool needs_program_of(const std::string& root, const SubmissionRequest& request,
                      const probe::EnvironmentSearch& search);

/// Whether the job's Python leaves room for an active conda environment that has its own.
bool can_add_conda(const SubmissionRequest& request);

/// Returns CallerState::unsent_programs for all active conda environments, and for the command and
/// --needs if they are from another. There are none if the job names its environment.
std::string pack_active_programs(const JobDescription& job);

/// Removes the programs of the job's Python from that list. Code::invalid if that Python would
/// replace the caller's command.
Status settle_unsent_programs(SubmissionRequest& request);

/// Warns if pixi's activation scripts need their own paths, and will run without the job's files.
void warn_of_pathless_activation(const SubmissionRequest& request, const Voice& voice);

}  // namespace gpl::client
