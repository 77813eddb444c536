#pragma once

#include "gpl/config/folders.h"
#include "gpl/core/result.h"

/// Starts and ends the peer of the private queue. See docs/internals/private-queue.md.
namespace gpl::startup {

/// Runs `gpl __service queue`, and returns its exit code. It starts the peer in the background
/// unless that is running, and then prints "started".
int start_private_peer(bool may_create);

/// Makes the user's state directory available to an ordinary peer. Unless that peer `joins` another
/// cluster or has a key already, it continues the private queue. Otherwise the queue moves to a
/// directory of its own, which is Code::busy while it has unfinished jobs. Blocks.
Status release_private_queue(const config::Folders& folders, bool joins);

}  // namespace gpl::startup
