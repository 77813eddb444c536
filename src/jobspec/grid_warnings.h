#pragma once

#include <string>
#include <vector>

#include "gpl/core/grid.h"

namespace gpl::jobspec {

/// Adds warnings on parameters that the job does not use, placeholders that no parameter fills, and
/// values that become empty arguments. The grid must have all its values.
void warn_of_placeholders(const Grid& grid, const JobSpec& spec,
                          std::vector<std::string>& warnings);

}  // namespace gpl::jobspec
