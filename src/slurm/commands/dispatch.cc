#include "gpl/slurm/commands/dispatch.h"

#include <map>

#include "slurm/commands/commands.h"

namespace gpl::slurm_commands {

std::optional<int> run_by_name(std::string_view program,
                               const std::vector<std::string>& arguments) {
  const std::map<std::string_view, int (*)(const std::vector<std::string>&)> commands = {
      {"sacct", run_sacct},   {"scancel", run_scancel},   {"scontrol", run_scontrol},
      {"sbatch", run_sbatch}, {"srun", run_srun},         {"sinfo", run_sinfo},
      {"squeue", run_squeue}, {"sacctmgr", run_sacctmgr},
  };
  const auto command = commands.find(program.substr(program.rfind('/') + 1));
  if (command == commands.end()) return std::nullopt;
  return command->second(arguments);
}

}  // namespace gpl::slurm_commands
