#pragma once

#include <string_view>

#include "gpl/core/grid.h"

namespace gpl::jobspec {

/// Parses NAME=VALUES or NAME:=VALUES, as GRIDS in gpl-run(1) describes. The name is not checked.
Result<GridAxis> parse_grid_axis(std::string_view text);

std::string_view name_of_grid_axis(std::string_view text);

}  // namespace gpl::jobspec
