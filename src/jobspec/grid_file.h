#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/grid.h"

namespace gpl::jobspec {

/// Reads all rows of a --grid-file. "-" is standard input. `command` shows which columns the job
/// uses. If it uses some, a fault of another column is no error: the column is passed as written,
/// or is left out with a warning.
Result<GridAxis> read_grid_file(const std::string& path, std::string_view command,
                                std::vector<std::string>& warnings);

}  // namespace gpl::jobspec
