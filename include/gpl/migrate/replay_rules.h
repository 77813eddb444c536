#pragma once

#include <cstdint>

#include "gpl/core/replay_rules.h"

namespace gpl::migrate {

/// The rules under which the releases applied entries at this level. A ClusterState that reads a
/// stored log or snapshot needs this function.
ReplayRules rules_of_level(std::uint32_t level);

}  // namespace gpl::migrate
