#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "gpl/config/configuration.h"
#include "gpl/core/device.h"
#include "gpl/core/job.h"

/// The parts of a worker's environment that affect its jobs: the cards that it may use, and the
/// variables that it passes on.
namespace gpl::config {

/// Returns this process's CUDA_VISIBLE_DEVICES, or "" if it is unset. Also returns "" inside a gpl
/// job that has GPUs: that job holds the listed cards, so waiting for them would never end.
std::string inherited_visible_cards();

/// Whether the variable changes how a package is compiled.
bool is_build_setting(std::string_view name);

/// This process's build settings and proxies, for the build of an environment. Values with
/// credentials are left out.
std::vector<EnvironmentVariable> toolchain_variables();

/// Whether the variable configures a GPU driver or NCCL, and therefore also applies in a container.
bool is_gpu_setting(std::string_view name);

/// Returns the variables that a worker passes on to every job, at most 64 KiB of them:
/// - LD_LIBRARY_PATH, reduced to the directories that hold a GPU driver;
/// - the GPU settings, and the variables that match `forward_env`;
/// - on an ephemeral worker, all others that are not credentials and do not describe the worker's
///   own session or allocation.
/// Reads the directories of the library path.
std::vector<EnvironmentVariable> worker_variables(const Configuration& configuration,
                                                  bool is_ephemeral);
/// The same for an environment of "NAME=VALUE" entries.
std::vector<EnvironmentVariable> worker_variables(const Configuration& configuration,
                                                  bool is_ephemeral,
                                                  const std::vector<std::string>& environment);

}  // namespace gpl::config
