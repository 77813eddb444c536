#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/jobspec/in_place_request.h"
#include "gpl/jobspec/job_request.h"

/// `gpl run` and `gpl submit` with a Slurm batch script: gpl-sbatch(7).
namespace gpl::jobspec {

/// Reads and decodes a script.
Result<std::string> read_batch_script(const std::string& path);

/// `given.rest` is the script, followed by more options from `table` or by its arguments.
Result<JobRequest> read_batch_request(std::span<const cli::OptionRow> table,
                                      const cli::ParsedOptions& given);

}  // namespace gpl::jobspec
