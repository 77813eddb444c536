#pragma once

#include <functional>
#include <string>

#include "gpl/core/result.h"

/// Converts what release 78f5371 stored (format 1) to the current format. No other layer knows
/// format 1. The functions block, and may be interrupted at any point, also by SIGKILL or a
/// power failure: the next call starts again or continues.
namespace gpl::migrate {

/// Receives one line for the user.
using Report = std::function<void(const std::string&)>;

/// Migrates the peer's files in `state_directory`: the log, attempts, copies of output and staged
/// trees. Does nothing if they are absent or current. Must be called before a peer opens them.
///
/// It also restores the output that gpl 0.3.0 left in the keeper's journal.
///
/// An idle keeper from before gpl 0.4.0 is ended. Code::busy: the worker of format 1 is running, or
/// such a keeper has running jobs. Code::invalid: the log is damaged. Code::io: for example, the
/// disk is full. The message says whether the old files are unchanged, and what to do.
Status migrate_peer(const std::string& state_directory, const Report& report);

/// For a worker that is running in `state_directory`: explains how to upgrade it if it is of format
/// 1, which a restart cannot do. Returns an empty string for any other worker.
std::string upgrade_advice(const std::string& state_directory);

/// Whether a keeper runs there whose running jobs would make `migrate_peer` fail. Disturbs neither
/// that keeper nor its peer.
bool has_uncontrollable_keeper(const std::string& state_directory);

}  // namespace gpl::migrate
