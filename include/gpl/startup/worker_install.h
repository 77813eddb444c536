#pragma once

#include <span>
#include <string>

#include "gpl/cli/option_table.h"
#include "gpl/core/result.h"

/// Has the user's service manager, systemd or launchd, run the worker.
namespace gpl::startup {

/// `gpl worker install`. Without options it takes those of the running worker, which it parses with
/// `rows`. Returns the exit code.
int install_worker(cli::ParsedOptions options, std::span<const cli::OptionRow> rows);
/// `gpl worker uninstall`. Returns the exit code.
int uninstall_worker();

/// Uninstalls the worker's service, if the account has one.
Status remove_worker_service();
/// Turns lingering off if `start_worker_service` has turned it on.
Status restore_lingering(const std::string& state_directory);
/// Starts a stopped coordinator, or a worker that had options and no service, as it last ran. Does
/// nothing for any other peer. Returns the exit code.
int resume_worker();
/// Starts the installed worker. If there is none, installs one, provided that it would outlive an
/// ssh connection. Returns the exit code.
int start_worker_service();

/// Prints whether the running peer survives logout and reboot. Returns the exit code.
int report_worker_persistence();

/// Prints what it means that other users run workers on this machine, if any do. Returns the exit
/// code.
int report_other_clusters();

}  // namespace gpl::startup
