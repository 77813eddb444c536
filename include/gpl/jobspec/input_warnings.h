#pragma once

#include <string>
#include <vector>

#include "gpl/core/job.h"

namespace gpl::jobspec {

/// Warns if `text`, the value of `option`, is a number without a unit and below 1 MiB. Such a
/// number counts bytes, but other schedulers read it as megabytes. Warns once for each value.
void warn_if_size_lacks_unit(const std::string& option, const std::string& text);

/// Prints a warning unless this process has printed it before. A Python program parses its options
/// again for each function call.
void warn_once(const std::string& warning);

/// Warns about --env entries whose names no shell could use.
void warn_of_variable_names(const std::vector<std::string>& entries);

/// Warns if commands would read the name as a job number, `last` or `all`.
void warn_of_job_name(const std::string& name);

/// If `words` run a script of this directory, warns about its #SBATCH lines and CRLF line ends.
/// `command` is "run" or "submit".
void warn_of_script(const std::vector<std::string>& words, const std::string& command);

/// Warns if the shell code that `words` run reads Slurm variables that `job` will not have.
void warn_of_slurm_variables(const std::vector<std::string>& words, const JobDescription& job);

/// Warns about rules in ./.gplignore that are written as Windows or shell paths, and match nothing.
void warn_of_ignore_file();

}  // namespace gpl::jobspec
