#include "commands.h"
#include "gpl/slurm/commands/install.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow slurm_rows[] = {
    {"quiet", Kind::flag, "", "Options:", "print only errors"},
};

constexpr const char* slurm_help_head =
    R"(Link sbatch, srun, squeue, sacct, scancel, sinfo, scontrol and sacctmgr to gpl.

  gpl slurm install ~/gpl-slurm
  gpl slurm uninstall ~/gpl-slurm

Usage: gpl slurm [OPTIONS] install DIR
       gpl slurm [OPTIONS] uninstall DIR

With DIR on the PATH, scripts and tools that were written for Slurm use your gpl
cluster. Their jobs run in the current directory with your variables, on the
machines that share this directory. No other program in DIR is ever replaced.
)";
constexpr const char* slurm_help_tail =
    R"(
Exit code: 0 success; 1 the links could not be changed; 2 usage error.
)";

std::string slurm_fault(const ParsedOptions& options) {
  const std::vector<std::string>& words = options.rest;
  const bool is_valid =
      words.size() == 2 && (words[0] == "install" || words[0] == "uninstall") && !words[1].empty();
  return is_valid ? "" : "expected 'install DIR' or 'uninstall DIR'";
}

int change_slurm_links(Call& call) {
  const std::vector<std::string>& words = call.options.rest;
  const Status changed = words[0] == "install" ? slurm_commands::install_links(words[1], call.voice)
                                               : slurm_commands::remove_links(words[1], call.voice);
  return changed.ok() ? 0 : complain_for("slurm", changed.error(), 1);
}

}  // namespace

const Command slurm_command = {.name = "slurm",
                               .summary = "install sbatch, squeue and other Slurm commands",
                               .run = change_slurm_links,
                               .options = slurm_rows,
                               .help = slurm_help_head,
                               .more_help = slurm_help_tail,
                               .takes = Takes::slurm_word,
                               .fault = slurm_fault};

}  // namespace gpl::cmd
