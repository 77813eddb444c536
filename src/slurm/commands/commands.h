#pragma once

#include <string>
#include <vector>

/// Each function takes the arguments after the program's name, and returns the exit code.
namespace gpl::slurm_commands {

int run_sacct(const std::vector<std::string>& arguments);
int run_sacctmgr(const std::vector<std::string>& arguments);
int run_sbatch(const std::vector<std::string>& arguments);
int run_scancel(const std::vector<std::string>& arguments);
int run_scontrol(const std::vector<std::string>& arguments);
int run_sinfo(const std::vector<std::string>& arguments);
int run_squeue(const std::vector<std::string>& arguments);
int run_srun(const std::vector<std::string>& arguments);

}  // namespace gpl::slurm_commands
