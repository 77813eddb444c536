#pragma once

#include "gpl/cli/option_table.h"
#include "gpl/core/result.h"

namespace gpl::startup {

/// Runs `gpl worker`, or with `lends` false `gpl coordinator`, and returns its exit code.
int start_worker(const cli::ParsedOptions& options, bool lends);
/// Runs `gpl worker --ephemeral`, and returns its exit code.
int start_ephemeral(const cli::ParsedOptions& options);
/// Fails if a worker could not start again with these options.
Status check_restart(const cli::ParsedOptions& options, bool lends);

/// In an ssh session, appends ~/.local/bin to PATH. Usually only a login shell adds it.
void complete_ssh_path();

}  // namespace gpl::startup
