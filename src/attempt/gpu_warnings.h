#pragma once

#include <set>
#include <string>
#include <utility>
#include <vector>

#include "gpl/core/device_visibility.h"
#include "gpl/core/held_attempts.h"
#include "gpl/core/peer_view.h"

namespace gpl::attempt {

/// Returns the reasons why an attempt that starts now may fail on its GPUs, one line each.
std::vector<std::string> gpu_warnings(const AttemptOrder& order, const PeerOffer& offer,
                                      OtherCards other_cards);

/// Removes the warnings that another task of the job has printed, and adds the rest to `printed`.
void drop_repeated_warnings(JobId job, std::vector<std::string>& warnings,
                            std::set<std::pair<JobId, std::string>>& printed);

}  // namespace gpl::attempt
