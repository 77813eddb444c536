#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "gpl/client/cluster.h"
#include "gpl/client/session.h"
#include "gpl/core/result.h"

namespace gpl::slurm_commands {

/// Prints each line of `message` to stderr as "PROGRAM: LINE".
void report(std::string_view program, std::string_view message);

/// Prints each line of `message` to stderr as "PROGRAM: error: LINE". Returns `exit_code`.
int fail(std::string_view program, std::string_view message, int exit_code = 1);

/// Implements --version. Tools parse this line to choose the options that they pass.
int print_version();

/// The job from sbatch or srun in which this process runs. The commands act for its owner.
std::optional<JobId> enclosing_slurm_job();

/// The caller's login name. Inside such a job, it is that of the job's submitter.
std::string login_name();

/// Connects to the cluster of $GPL_PEERS or the user's default cluster. Prints no notices, and
/// ignores project files, so a job ID means the same in every directory.
Result<std::unique_ptr<client::Session>> connect_to_cluster(
    client::QueueUse queue = client::QueueUse::if_present);

}  // namespace gpl::slurm_commands
