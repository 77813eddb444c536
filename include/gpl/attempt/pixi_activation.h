#pragma once

#include <string>
#include <vector>
#include "gpl/core/job.h"

/// A pixi workspace is activated in the job's copy, just before the command starts. A function has
/// no process of its own and an older job has no workspace, so theirs is activated in advance.
namespace gpl::attempt {

/// The arguments of probe::activate_pixi, or none.
std::vector<std::string> late_activation(const JobDescription& job);

/// The script for probe::activate_conda. It is "" if the job has a `late_activation`.
std::string early_activation(const JobDescription& job);

}  // namespace gpl::attempt
