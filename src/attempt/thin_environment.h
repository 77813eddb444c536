#pragma once

#include <string>
#include <vector>

#include "gpl/core/job.h"
#include "gpl/core/result.h"
#include "gpl/posix/spawn.h"

/// A thin environment is a virtual environment (PEP 405) without packages of its own. Its one .pth
/// file switches to the job's real environment and loads the import hook. The hook thus also works
/// in a process that lacks the job's PYTHONPATH or ignores it.
namespace gpl::attempt {

/// Returns the arguments for `enter_thin_environment`, or none if the job needs no such
/// environment. `program` is the job's own, after any wrapper of gpl.
std::vector<std::string> plan_thin_environment(const JobDescription& job,
                                               const std::string& temp_directory,
                                               const std::string& program);

/// Creates the environment, and puts it before the real one on the command's PATH. It changes what
/// `which python` prints, so this does nothing unless the hook's sources have been edited since the
/// submission. Waits for the disk. After an error, the command is unchanged.
Status enter_thin_environment(posix::Command& command, const std::vector<std::string>& plan);

}  // namespace gpl::attempt
