// Formats a comparison as a table for people.
#include <algorithm>
#include <cmath>

#include "client/compare/run_columns.h"
#include "gpl/client/comparison.h"
#include "gpl/client/text_table.h"
#include "gpl/views/table_reader.h"

namespace gpl::client {
namespace {

using ShownColumns = std::vector<const ComparisonColumn*>;

constexpr std::size_t max_comparison_cell_width = 60;

bool is_detail_named(const ComparisonColumn& column, std::string_view key) {
  return column.kind == ComparisonColumn::Kind::detail && column.key == key;
}

bool holds_numbers(const ComparisonColumn& column) {
  return std::ranges::all_of(column.cells, [](const std::string& cell) {
    return cell.empty() || views::table_number(cell).has_value();
  });
}

bool holds_json_arrays(const ComparisonColumn& column) {
  return column.kind == ComparisonColumn::Kind::metric &&
         std::ranges::all_of(column.cells, [](const std::string& cell) {
           return cell.empty() || cell.starts_with('[');
         });
}

/// Runs without any metrics, such as those that failed early, do not make a metric differ.
bool is_equal_in_all_runs(const Comparison& comparison, const ComparisonColumn& column) {
  std::vector<std::string_view> cells;
  for (std::size_t run = 0; run < comparison.runs.size(); ++run)
    if (column.kind != ComparisonColumn::Kind::metric ||
        !comparison.runs[run].row.metrics.values.empty())
      cells.emplace_back(column.cells[run]);
  return cells.size() > 1 &&
         std::ranges::all_of(cells, [&](auto cell) { return cell == cells[0]; });
}

/// Speeds, counters and settings, which trainers write beside their results.
bool is_minor_metric(const Comparison& comparison, const ComparisonColumn& column) {
  if (column.kind != ComparisonColumn::Kind::metric) return false;
  const auto is_in_name = [&](std::string_view word) { return column.key.contains(word); };
  const auto describes_file = [&](const ComparedRun& run) {
    const std::vector<wire::MetricValue>& values = run.row.metrics.values;
    const auto at = std::ranges::find(values, column.key, &wire::MetricValue::name);
    return at != values.end() && at->axis.empty() && !has_word("step epoch", column.key) &&
           std::ranges::any_of(values, [](const auto& each) { return !each.axis.empty(); });
  };
  return std::ranges::any_of(
             split("runtime _per_second flos grad_norm learning_rate hp_metric _vs_iterations",
                   ' '),
             is_in_name) ||
         std::ranges::any_of(comparison.runs, describes_file);
}

Style style_of_cell(const ComparisonColumn& column, const ComparedRun& run,
                    const std::string& cell) {
  if (is_detail_named(column, "outcome"))
    return !run.row.outcome                         ? Style::warning
           : *run.row.outcome == Outcome{Exited{0}} ? Style::plain
                                                    : Style::bad;
  if (is_detail_named(column, "diverged") && !cell.empty()) return Style::bad;
  const bool has_diverged = column.kind == ComparisonColumn::Kind::metric &&
                            !std::isfinite(views::table_number(cell).value_or(0));
  return has_diverged ? Style::bad : Style::plain;
}

/// Sets `is_cut` if a value is shortened. A terminal keeps its end, where paths differ.
TextTable make_comparison_table(const Comparison& comparison, const ShownColumns& columns,
                                bool is_terminal, bool has_colour, bool& is_cut) {
  is_cut = false;
  TextTable table{{"job"}, {}};
  for (const ComparisonColumn* column : columns) {
    table.header.push_back(printable(column->name));
    if (is_terminal && holds_numbers(*column)) table.numbers.push_back(table.header.back());
  }
  for (const std::size_t position : comparison.order) {
    const ComparedRun& run = comparison.runs[position];
    TextTable::Row& row = table.rows.emplace_back();
    const bool has_failed = run.row.outcome && *run.row.outcome != Outcome{Exited{0}};
    row.cells.push_back(styled(run.id(), has_failed ? Style::bad : Style::plain, has_colour));
    for (const ComparisonColumn* column : columns) {
      const std::string& cell = column->cells[position];
      const std::string text = cell.empty() ? "-" : printable(format_cell(*column, position));
      is_cut = is_cut || shown_width(text) > max_comparison_cell_width;
      row.cells.push_back(styled(shortened(text, max_comparison_cell_width,
                                           is_terminal ? max_comparison_cell_width / 2 : 0),
                                 style_of_cell(*column, run, cell), has_colour));
    }
    if (!run.row.metrics.problem.empty()) row.note = "(incomplete)";
  }
  return table;
}

}  // namespace

std::string comparison_text(const Comparison& comparison, const ComparisonOptions& options,
                            std::optional<std::size_t> width, bool has_colour) {
  ShownColumns columns;
  for (const ComparisonColumn& column : comparison.columns) columns.push_back(&column);
  bool is_cut = false;
  const auto make_table = [&] {
    return make_comparison_table(comparison, columns, width.has_value(), has_colour, is_cut);
  };
  if (!width) return to_text(make_table(), width);

  const auto is_essential = [&](const ComparisonColumn* column) {
    const bool is_sorted_by = options.sort == column->name || options.sort == column->key ||
                              options.sort == qualified_name(*column) ||
                              options.sort + ".last" == column->name;
    return column->kind == ComparisonColumn::Kind::value || is_detail_named(*column, "outcome") ||
           is_detail_named(*column, "diverged") || (is_sorted_by && !holds_json_arrays(*column));
  };
  std::vector<std::string> omitted;
  const auto omit = [&](const char* description, const auto& matches) {
    const std::size_t count = std::erase_if(columns, [&](const ComparisonColumn* column) {
      return !options.has_all_columns && !is_essential(column) && matches(*column);
    });
    if (count > 0) omitted.push_back(counted(count, "column") + description);
  };
  const auto is_too_wide = [&] { return table_width(make_table()) > *width; };
  omit(" of lists", holds_json_arrays);
  if (is_too_wide())
    omit(" equal in all runs",
         [&](const ComparisonColumn& column) { return is_equal_in_all_runs(comparison, column); });
  if (is_too_wide())
    omit(" of speeds and settings",
         [&](const ComparisonColumn& column) { return is_minor_metric(comparison, column); });
  if (is_too_wide()) {
    const auto others = std::stable_partition(columns.begin(), columns.end(), is_essential);
    std::stable_partition(others, columns.end(),
                          [](const auto* column) { return holds_numbers(*column); });
  }

  std::string text = to_text(make_table(), width, has_colour);
  const auto add_remark = [&](const std::string& remark) {
    text += styled(wrapped(remark, 0, *width), Style::dim, has_colour) + "\n";
  };
  if (!omitted.empty()) add_remark("Not shown: " + in_words(omitted) + " (--all-columns)");
  if (is_cut) add_remark("Long values are shortened (--csv)");
  return text;
}

}  // namespace gpl::client
