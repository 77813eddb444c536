#pragma once

#include <string>
#include <vector>

#include "gpl/cli/option_table.h"
#include "gpl/core/result.h"
#include "startup/worker_settings.h"

/// How a peer was last started. `gpl init` restarts it in the same way, so that it never offers
/// more than its owner chose.
namespace gpl::startup {

/// Returns each option as --NAME or --NAME=VALUE, without --detach. Paths become absolute.
std::vector<std::string> format_worker_options(const cli::ParsedOptions& options,
                                               const std::string& directory);

Status record_last_start(const Service& service);
/// Prints the recorded command, and executes it with --detach. Succeeds, and does nothing, if that
/// was a plain `gpl worker`.
Status repeat_last_start(const std::string& state_directory);

}  // namespace gpl::startup
