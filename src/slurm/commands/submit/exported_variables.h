#pragma once

#include <string>
#include <string_view>

#include "gpl/core/result.h"

namespace gpl::slurm_commands {

/// Returns the variables that `--export=LIST` selects from this process, as the value of
/// `environment_secret`. Code::too_large if they exceed its limit.
Result<std::string> exported_variables(std::string_view list);

}  // namespace gpl::slurm_commands
