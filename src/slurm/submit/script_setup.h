#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace gpl::slurm {

struct ScriptSetting {
  bool is_staged = true;               ///< it runs in a copy of the current directory
  bool has_callers_variables = false;  ///< including PATH and exported shell functions
  bool has_module_path = false;        ///< the caller's MODULEPATH is passed by name
};

/// Returns a warning for each kind of set-up line that will not work in the job: `module load`,
/// `conda activate` and `source FILE`. A shell continues after those fail, with the wrong programs.
std::vector<std::string> setup_warnings(std::string_view script, ScriptSetting setting);

}  // namespace gpl::slurm
