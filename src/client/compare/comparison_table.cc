// Formats a comparison as a table for people.
#include "gpl/client/comparison.h"
#include "gpl/client/text_table.h"

namespace gpl::client {

std::string comparison_text(const Comparison& comparison) {
  constexpr std::size_t max_cell_width = 60;
  TextTable table;
  table.header.emplace_back("job");
  for (const ComparisonColumn& column : comparison.columns)
    table.header.push_back(printable(column.name));
  for (const std::size_t run : comparison.order) {
    TextTable::Row& row = table.rows.emplace_back();
    row.cells.push_back(comparison.runs[run].id());
    for (const ComparisonColumn& column : comparison.columns)
      row.cells.push_back(column.cells[run].empty()
                              ? "-"
                              : shortened(printable(format_cell(column, run)), max_cell_width));
    if (!comparison.runs[run].row.metrics.problem.empty()) row.note = "(incomplete)";
  }
  return to_text(table, std::nullopt);
}

}  // namespace gpl::client
