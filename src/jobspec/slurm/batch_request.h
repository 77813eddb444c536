#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/jobspec/in_place_request.h"
#include "gpl/jobspec/job_request.h"

/// `gpl run` and `gpl submit` with a Slurm batch script: gpl-sbatch(7).
namespace gpl::jobspec {

/// Whether the file is named *.sbatch or *.slurm, or has an #SBATCH line.
bool is_batch_script(const std::string& path);

/// Reads and decodes a script.
Result<std::string> read_batch_script(const std::string& path);

struct BatchOptions {
  cli::ParsedOptions options;  ///< from the #SBATCH lines and the flags together
  BatchScript batch;
  std::vector<std::string> notes;  ///< for the user
  HostSelection hosts = {};
  bool is_exclusive = false;
  StopOptions stop = {};  ///< from --signal
  /// If the tasks may span machines: the fewest that --ntasks-per-node allows. Otherwise 0.
  std::uint32_t min_nodes = 0;
};

/// Translates the #SBATCH lines of a decoded script into gpl's options. `flags` override them.
/// `here` is the current directory. Errors start with `file` and the line number.
Result<BatchOptions> translate_batch_script(std::string_view text, const std::string& file,
                                            const cli::ParsedOptions& flags,
                                            const std::string& here);

/// Likewise for sbatch and srun. See `read_in_place_request`.
Result<BatchOptions> translate_in_place(const InPlaceJob& job, std::string& faulty);

/// `given.rest` is the script, followed by more options from `table` or by its arguments.
Result<JobRequest> read_batch_request(std::span<const cli::OptionRow> table,
                                      const cli::ParsedOptions& given);

}  // namespace gpl::jobspec
