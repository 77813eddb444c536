#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace gpl::slurm {

/// Returns a warning for each kind of set-up line that may fail in the job: `module load`, `conda
/// activate` and a venv's activate. A shell continues after those fail, with the wrong programs.
std::vector<std::string> setup_warnings(std::string_view script, bool is_staged);

}  // namespace gpl::slurm
