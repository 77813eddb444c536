#pragma once

#include <optional>
#include <string>
#include <vector>

#include "gpl/core/confinement.h"
#include "gpl/core/result.h"
#include "gpl/helper/request.h"
#include "gpl/posix/fd.h"
#include "gpl/probe/conda_environment.h"
#include "gpl/probe/python_env.h"

/// Operations that the system worker performs as a job's account, through the root helper. The
/// functions block, and any thread may call them.
namespace gpl::attempt {

/// Connects this process for the rest of its life. Other functions connect when they need to.
Status connect_to_helper();

struct IsolationSupport {
  bool has_cgroups = false;  ///< otherwise guards enforce limits by sampling
};
/// Tests the steps that start a job. The error names the remedy.
Result<IsolationSupport> check_isolation(const std::string& state_folder);

/// probe::activate_conda with the job's account and mounts, because the scripts are its owner's.
probe::Activation activate_conda_as(const Isolation& isolation, const std::string& root,
                                    const std::string& script,
                                    const std::vector<std::string>& forward_env);

/// An environment and its probe::stamp_of from before it was read.
struct PythonReading {
  std::optional<PythonEnvironment> found;
  std::int64_t stamp = -1;
};
/// Reads the environment at `path`, unless `last` is still current. With `is_anonymous`, it uses an
/// account that owns nothing.
PythonReading read_environment(const std::string& path, PythonReading last, bool is_anonymous);

/// The helper::ServeAsJob of this binary.
[[noreturn]] void serve_as_job(const helper::Start& request, posix::Fd socket);

}  // namespace gpl::attempt
