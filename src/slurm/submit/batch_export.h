#pragma once

#include <string_view>

#include "gpl/cli/option_table.h"

namespace gpl::slurm {

/// Whether `--export=LIST` lets the job inherit the variables that it does not name.
bool exports_all(std::string_view list);

/// Returns the --env and --secret options for the variables that `#SBATCH --export=LIST` names,
/// except those that `flags` set. ALL names the credentials.
cli::ParsedOptions options_for_export(std::string_view list, const cli::ParsedOptions& flags);

}  // namespace gpl::slurm
