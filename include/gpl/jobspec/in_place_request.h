#pragma once

#include <string>
#include <vector>

#include "gpl/jobspec/job_request.h"
#include "gpl/slurm/slurm_options.h"

namespace gpl::jobspec {

/// A batch job that follows Slurm's conventions: see gpl-slurm(1).
struct InPlaceJob {
  std::vector<std::string> command = {};  ///< the script's name and arguments
  std::string script = {};
  std::vector<slurm::Option> options = {};  ///< with the script's directives; the last one wins
  cli::ParsedOptions flags = {};            ///< options of `gpl run`
  std::string directory = {};               ///< absolute
};

/// Translates the job without project defaults or the caller's variables, and prints nothing. If a
/// Slurm option is refused, `faulty` is set to its name.
Result<JobRequest> read_in_place_request(const InPlaceJob& job, std::string& faulty);

}  // namespace gpl::jobspec
