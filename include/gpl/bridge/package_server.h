#pragma once

#include "gpl/client/cluster.h"
#include "gpl/client/voice.h"

namespace gpl::bridge {

/// Runs `gpl python --serve`, and returns its exit code. It makes the calls of one Python program,
/// and cancels those that are left when that program ends (gpl-protocol(7), FUNCTIONS).
int serve_package(const client::ClusterChoice& cluster, const client::Voice& voice);

}  // namespace gpl::bridge
