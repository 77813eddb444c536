#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/cli/option_table.h"
#include "gpl/slurm/syntax/slurm_variables.h"

namespace gpl::slurm {

/// Returns the --env and --secret options that stand for `#SBATCH --export=LIST`. Without a list,
/// they pass the current variables that `script` refers to. Variables that describe this machine or
/// that `flags` set are passed only if the list names them.
cli::ParsedOptions options_for_export(const std::optional<std::string>& list,
                                      std::string_view script, const cli::ParsedOptions& flags);

/// Names the current variables that sbatch would pass and that `spec` lacks. Returns "" for none.
std::string withheld_variables_note(const JobSpec& spec);

/// Returns the lines of `script` and of the shell files that it sources or runs, without comment
/// lines. Follows up to 100 files, and reads the first 64 KiB of each.
std::string with_included_scripts(std::string_view script);

/// Returns the SLURM_* variables that `script` refers to, and that neither gpl nor `env` sets.
std::vector<std::string> unset_slurm_variables(std::string_view script,
                                               const std::vector<std::string>& env,
                                               Dialect dialect);
/// Likewise for a script that `job` runs as an ordinary command.
std::vector<std::string> unset_slurm_variables(std::string_view script, const JobDescription& job);

}  // namespace gpl::slurm
