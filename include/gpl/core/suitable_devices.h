#pragma once

#include <vector>

#include "gpl/core/fit.h"

namespace gpl {

/// Returns the devices that the job would get there, then those that it would get if these were
/// taken, and so on. A card with slices appears once.
std::vector<DeviceChoice> suitable_devices(const Requirement& asked, PeerView view, Instant now);

}  // namespace gpl
