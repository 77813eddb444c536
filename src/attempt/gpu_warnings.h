#pragma once

#include <string>
#include <vector>

#include "gpl/core/device_visibility.h"
#include "gpl/core/held_attempts.h"
#include "gpl/core/peer_view.h"

namespace gpl::attempt {

/// Returns the reasons why an attempt that starts now may fail on its GPUs, one line each.
std::vector<std::string> gpu_warnings(const AttemptOrder& order, const PeerOffer& offer,
                                      OtherCards other_cards);

}  // namespace gpl::attempt
