#pragma once

#include <string>
#include <vector>

#include <optional>
#include "gpl/core/confinement.h"
#include "gpl/core/environment.h"
#include "gpl/core/job.h"
#include "gpl/core/result.h"
#include "gpl/posix/spawn.h"

/// Activation and relocation of conda environments. pixi and micromamba use the same layout.
namespace gpl::probe {

/// The effect of activating an environment.
struct Activation {
  std::vector<EnvironmentVariable> variables;  ///< those that it sets or changes
  std::string warning;                         ///< why it failed; empty if it did not
};

/// Applies the variables that conda stores for the environment at `root`, and then runs its
/// etc/conda/activate.d scripts and `extra_script` in bash. Blocks for up to 30 seconds. Starts no
/// process if there is nothing to run, or if `root` is not a conda environment. The scripts see
/// this process's variables that match the globs in `forward_env`, as the job does. They run as
/// `account` if it is set.
Activation activate_conda(const std::string& root, const std::string& extra_script,
                          const std::vector<std::string>& forward_env = {},
                          const std::optional<JobAccount>& account = {});

/// Changes the job's variables as `pixi shell-hook` says. Blocks for up to 30 seconds. The
/// arguments are the workspace, the environment's name, a script for a machine on which pixi cannot
/// answer, and the names of the variables that must not change.
Status activate_pixi(posix::Command& job, const std::vector<std::string>& arguments);

/// Describes the conda environment at `path`, if there is one.
std::optional<ToolEnvironment> read_tool_environment(const std::string& path, bool may_have_python);

/// Changes when one of the files changes that activate_conda reads directly.
std::string activation_stamp(const std::string& root);

/// Adds the variables to the job, with CONDA_PREFIX last. The job's own follow, and take
/// precedence.
void add_activation(const Activation& activation, JobSpec& spec);

/// Replaces `old_root` with `new_root` in the files below `folder` into which the installer wrote
/// the environment's path. Each changed file gets a new inode. In a binary file, a string changes
/// only if the padding after it has room.
Status relocate_conda(const std::string& folder, const std::string& old_root,
                      const std::string& new_root);

}  // namespace gpl::probe
