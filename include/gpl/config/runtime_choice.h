#pragma once

#include <vector>

#include "gpl/config/configuration.h"
#include "gpl/core/finding.h"

namespace gpl::config {

enum class RuntimeUser { private_queue, worker, system_worker };

/// The installed container runtimes, divided by whether the settings allow them.
struct RuntimeChoice {
  std::vector<ContainerRuntime> allowed;  ///< the preferred one first
  std::vector<Finding> excluded;          ///< the reason for each of the others
  friend bool operator==(const RuntimeChoice&, const RuntimeChoice&) = default;
};

/// Searches the PATH, but runs nothing.
RuntimeChoice choose_runtimes(const Configuration& configuration, RuntimeUser user);

}  // namespace gpl::config
