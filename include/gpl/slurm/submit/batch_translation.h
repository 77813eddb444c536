#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "gpl/cli/option_table.h"
#include "gpl/core/job.h"
#include "gpl/slurm/syntax/slurm_options.h"

namespace gpl::slurm {

/// A batch job that follows Slurm's conventions: see gpl-slurm(1).
struct InPlaceJob {
  std::vector<std::string> command = {};  ///< the script's name and arguments
  std::string script = {};
  std::vector<Option> options = {};  ///< with the script's directives; the last one wins
  cli::ParsedOptions flags = {};     ///< options of `gpl run`
  std::string directory = {};        ///< absolute
};

struct BatchOptions {
  cli::ParsedOptions options;  ///< from the #SBATCH lines and the flags together
  BatchScript batch;
  std::vector<std::string> notes;  ///< for the user
  HostSelection hosts = {};
  bool asks_for_requeue = false;  ///< --requeue is explicit
  bool is_exclusive = false;
  StopOptions stop = {};  ///< from --signal
  /// If the tasks may span machines: the fewest that --ntasks-per-node allows. Otherwise 0.
  std::uint32_t min_nodes = 0;
  bool inherits = true;  ///< --export does not restrict the variables
};

/// Translates the #SBATCH lines of a decoded script into gpl's options. `flags` override them.
/// `here` is the current directory. Errors start with `file` and the line number.
Result<BatchOptions> translate_batch_script(std::string_view text, const std::string& file,
                                            const cli::ParsedOptions& flags,
                                            const std::string& here);

/// Likewise for sbatch and srun. See `read_in_place_request`.
Result<BatchOptions> translate_in_place(const InPlaceJob& job, std::string& faulty);

/// Completes the requirement that was read from `from.options`.
Status apply_scheduling(const BatchOptions& from, JobDescription& job);

}  // namespace gpl::slurm
