#pragma once

#include <string>
#include <string_view>

/// Distinguishes the links that `gpl slurm install` creates from Slurm's own programs.
namespace gpl::slurm {

inline constexpr const char* command_names[] = {"sbatch",  "srun",  "squeue",   "sacct",
                                                "scancel", "sinfo", "scontrol", "sacctmgr"};

/// A pool sets this variable for Slurm's programs. gpl's commands refuse to run with it, which
/// covers those that are reached through a wrapper script.
inline constexpr const char* real_slurm_variable = "_GPL_NEEDS_REAL_SLURM";

/// Whether `path` is a symbolic link to this program or to another gpl, even a deleted one.
bool is_link_to_gpl(const std::string& path);

/// Returns the first executable `name` in the directories of `search_path` that is not such a link,
/// or "".
std::string find_real_command(std::string_view name, std::string_view search_path);

}  // namespace gpl::slurm
