#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

/// Slurm's user commands, translated into requests to a gpl cluster. See gpl-slurm(1).
namespace gpl::slurm_commands {

/// Runs the Slurm command that `program` (argv[0]) names, and returns its exit code. Returns
/// nothing for any other name.
std::optional<int> run_by_name(std::string_view program, const std::vector<std::string>& arguments);

}  // namespace gpl::slurm_commands
