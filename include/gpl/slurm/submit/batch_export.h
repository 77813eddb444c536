#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "gpl/cli/option_table.h"
#include "gpl/slurm/syntax/slurm_variables.h"

namespace gpl::slurm {

/// Whether `--export=LIST` lets the job inherit the variables that it does not name.
bool exports_all(std::string_view list);

/// Returns the --env and --secret options for the variables that `#SBATCH --export=LIST` names,
/// except those that `flags` set. ALL names the credentials.
cli::ParsedOptions options_for_export(std::string_view list, const cli::ParsedOptions& flags);

/// Returns the lines of `script` and of the shell files that it sources or runs, without comment
/// lines. Follows up to 100 files, and reads the first 64 KiB of each.
std::string with_included_scripts(std::string_view script);

std::vector<std::string> unset_slurm_variables(std::string_view script, const JobDescription& job);

}  // namespace gpl::slurm
