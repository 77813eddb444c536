#pragma once

#include <set>
#include <vector>

#include "gpl/core/cluster_state.h"
#include "gpl/core/command.h"

namespace gpl {

inline constexpr Duration notification_time_limit = seconds(300);
/// Notifications reserve no CPU, so this limits how many of one owner run on a peer at once.
inline constexpr std::size_t max_notifications_per_peer = 4;

/// Assigns the queued jobs of --notify, preferably to the peer that ran their subject. They are not
/// in the scheduler's queue. `away` is as in Scheduler::pass. Sets `again_at` if any must wait.
std::vector<command::Place> place_notifications(const ClusterState& state, Instant now,
                                                const std::set<PeerId>& away,
                                                std::optional<Instant>& again_at);

}  // namespace gpl
