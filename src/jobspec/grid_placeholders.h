#pragma once

#include <string>
#include <vector>

#include "gpl/cli/option_table.h"
#include "gpl/core/grid.h"

namespace gpl::jobspec {

/// The job's command, variables and --resume-args as one text.
std::string text_with_placeholders(const JobSpec& spec, const cli::ParsedOptions& options);

/// Whether the text has the parameter's placeholder, or the name of its variable.
bool uses_parameter(std::string_view text, const std::string& name);

/// Refuses mistyped placeholders, and warns of other names in braces. It needs the final grid: the
/// command line may add parameters to a job file, and a rerun keeps those of its original.
Status check_grid_placeholders(const JobDescription& job, const cli::ParsedOptions& options);

/// Adds warnings on parameters that the text does not use, and on values that become empty
/// arguments. The grid must have all its values.
void warn_of_parameters(const Grid& grid, const std::string& text,
                        std::vector<std::string>& warnings);

}  // namespace gpl::jobspec
