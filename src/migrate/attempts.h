#pragma once

#include <string>
#include <vector>

#include "gpl/core/id.h"
#include "gpl/core/result.h"

/// Migrates STATE/attempts and STATE/mirrors. A directory EPOCH.NUMBER becomes EPOCH.NUMBER.0, and
/// the keeper's journal and the files `order` and `over` are converted. Output and result files are
/// not copied or rewritten.
namespace gpl::migrate {

/// The payloads in STATE/attempts/exits, of any format, that have at least a kind and two numbers.
Result<std::vector<std::string>> read_journal(const std::string& state_directory);

/// The attempts that the keeper's journal has no outcome for.
struct UnfinishedAttempts {
  std::vector<JobId> started;  ///< The jobs of those that have an order and may be running.
  bool has_unstarted = false;
};
Result<UnfinishedAttempts> find_unfinished_attempts(const std::string& state_directory);

/// Writes the pending files. A file that a power failure left incomplete is not converted: the peer
/// treats it as the old release would have.
Status prepare_attempts(const std::string& state_directory);

/// Installs the pending files and renames the directories. May be repeated.
Status install_attempts(const std::string& state_directory);

/// Removes the pending files.
Status discard_attempts(const std::string& state_directory);

}  // namespace gpl::migrate
