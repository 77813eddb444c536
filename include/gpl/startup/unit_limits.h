#pragma once

#include <optional>

#include "gpl/core/finding.h"

namespace gpl::startup {

/// Warns of restrictions that the system worker's unit has, and the unit of its jobs lacks. Asks
/// systemd, which blocks for at most 10 seconds. Returns nothing without systemd or a system
/// worker.
std::optional<Finding> check_unit_limits();

}  // namespace gpl::startup
