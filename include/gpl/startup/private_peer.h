#pragma once

#include "gpl/auth/key.h"
#include "gpl/config/folders.h"
#include "gpl/core/result.h"
#include "gpl/posix/fd.h"

/// Starts and ends the peer of the private queue. See docs/internals/private-queue.md.
namespace gpl::startup {

/// Runs `gpl __service queue STEP`, and returns its exit code. It starts a peer in the background
/// unless one is running, and then prints "started". The steps are:
///
///   resume [brief]   only if the queue exists. A brief peer exits as soon as it is idle
///   create [brief]   also if it does not
///   replace          stops a running peer first
///   child NAME       a child peer in STATE/scratch/NAME, which stops at EOF on standard input
///   whole-child NAME the same, without the limits that gpl.toml sets on lending
int run_queue_step(std::string_view step);

/// Held by whoever starts, converts, moves or deletes the queue. Waits up to 30 seconds.
Result<posix::Fd> lock_private_queue(const std::string& state_directory);

/// Stops the queue's peer and keeper, if any. Code::busy while it has unfinished jobs.
Status end_private_queue(const config::Folders& folders);

/// Makes the user's state directory available to an ordinary peer. Unless that peer `joins` another
/// cluster or has a key already, it continues the private queue. Otherwise the queue moves to a
/// directory of its own, which is Code::busy while it has unfinished jobs. Blocks.
Status release_private_queue(const config::Folders& folders, bool joins);

/// For a worker that has converted the queue and then failed to start: makes it private again.
void restore_private_queue(const config::Folders& folders, const auth::Key& key);

}  // namespace gpl::startup
