#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/grid.h"

namespace gpl::jobspec {

/// The cells of a --grid-file, as written.
struct GridCells {
  GridAxis axis;
  std::vector<bool> is_used;       ///< for each column
  std::vector<std::size_t> lines;  ///< for each row
};

/// Converts the decimal commas that are certain. Returns why a row or a cell of a used column is
/// ambiguous, or "". TABLES in gpl(1) has the rules.
std::string settle_csv_cells(GridCells& cells, bool implies_decimal_commas);

/// Whether the value starts with ~/, or has an upper-case $NAME or ${NAME}.
bool has_unexpanded_variable(std::string_view value);

}  // namespace gpl::jobspec
