#pragma once

#include <map>
#include <string>

#include "gpl/client/submission.h"
#include "gpl/probe/python_env.h"

/// Finds and reports the parts of the caller's conda and pixi environments that a job will lack.
namespace gpl::client {

/// Returns the real path of a conda environment, or "" for conda's base and any other path.
std::string conda_root_of(const std::string& path);

/// Returns the conda environments, beside the job's own, from which the shell takes the command or
/// one of --needs. Each has the name of such a program.
std::map<std::string, std::string> programs_of_unsent_environments(
    const SubmissionRequest& request, const probe::EnvironmentSearch& search);

/// Whether the job's Python leaves room for an active conda environment that has its own.
bool can_add_conda(const SubmissionRequest& request);

/// Call this once SubmissionRequest::tools is chosen. A process prints each warning once.
void warn_of_unsent_environments(const SubmissionRequest& request, const Voice& voice);

/// Warns if pixi's activation scripts need their own paths, and will run without the job's files.
void warn_of_pathless_activation(const SubmissionRequest& request, const Voice& voice);

}  // namespace gpl::client
