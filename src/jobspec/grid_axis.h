#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/grid.h"

namespace gpl::jobspec {

/// Parses NAME=VALUES, as GRIDS in gpl-run(1) describes. The name is not checked.
Result<GridAxis> parse_grid_axis(std::string_view text, std::vector<std::string>& warnings);

/// Reads all rows of a --grid-file. "-" is standard input. The placeholders in `command`
/// reveal a header that was taken for a title.
Result<GridAxis> read_grid_file(const std::string& path, std::string_view command,
                                std::vector<std::string>& warnings);

}  // namespace gpl::jobspec
