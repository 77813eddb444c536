#pragma once

#include <set>
#include <string>

#include "gpl/core/cluster_state.h"

namespace gpl::peer {

/// The names and logins of one client machine, taken from the newest 100,000 jobs.
struct DeviceHistory {
  std::string person;          ///< `person_of` its newest job, or ""
  std::set<Submitter> logins;  ///< those that it has used through ssh, without the device
};

DeviceHistory find_device_history(const ClusterState& state, const std::string& device);

}  // namespace gpl::peer
