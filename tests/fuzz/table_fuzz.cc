// Grid and metrics files, and --grid: any bytes give an error, or a result that keeps its promises.
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <set>
#include <string>

#include "gpl/views/table_reader.h"
#include "jobspec/grid_axis.h"

namespace {

void require(bool holds) {
  if (!holds) std::abort();
}

void check_table(const gpl::views::Table& table) {
  require(table.columns.size() <= gpl::views::Table::max_columns);
  require(std::set(table.columns.begin(), table.columns.end()).size() == table.columns.size());
}

void check_record(const gpl::views::Table& table, const gpl::views::TableRecord& record) {
  require(record.line > 0 && !record.fields.empty());
  require(record.fields.back().column < table.columns.size());
  for (std::size_t i = 1; i < record.fields.size(); ++i)
    require(record.fields[i - 1].column < record.fields[i].column);
}

void check_grid(const gpl::Grid& grid, const std::string& script) {
  if (!validate(grid).ok()) return;
  const gpl::TaskId last{count_points(grid) - 1};
  const std::string directory = task_directory(grid, last);
  require(directory.size() <= 120 && directory.find_first_of("/ $") == std::string::npos);
  (void)task_command({"sh", "-c", script}, task_values(grid, last));
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string text(reinterpret_cast<const char*>(data), size);
  for (const bool is_metrics : {false, true})
    if (const auto table =
            gpl::views::read_table(text, {is_metrics, is_metrics, is_metrics}, check_record);
        table.ok())
      check_table(table.value());
  if (const auto axis = gpl::jobspec::parse_grid_axis("x=" + text); axis.ok())
    check_grid({{axis.value()}}, text + "{x}");
  return 0;
}
