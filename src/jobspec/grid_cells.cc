#include "jobspec/grid_cells.h"

#include <algorithm>
#include <ranges>
#include <span>

#include "gpl/core/text.h"
#include "gpl/views/table_reader.h"

namespace gpl::jobspec {
namespace {

using views::table_number;
using views::with_decimal_point;

/// Whether the cell is a number with `separator` between thousands, such as 12,500 or 1,280.5.
bool has_thousands(std::string_view cell, std::string_view separator) {
  TextCursor cursor(cell);
  cursor.take('-');
  const std::string_view lead = cursor.take_while(is_digit, 3);
  if (lead.empty() || lead[0] == '0' || !cursor.rest().starts_with(separator)) return false;
  while (cursor.take(separator))
    if (cursor.take_while(is_digit).size() != 3) return false;
  if (cursor.take('.') || cursor.take(',')) cursor.take_while(is_digit);
  return cursor.at_end();
}

/// Nobody writes a list as 0,05 or 1,5E-03.
bool is_certainly_decimal(const std::string& cell) {
  const std::size_t start = cell.starts_with('-') ? 1 : 0;
  return cell.contains('E') || (cell.size() > start + 3 && cell.compare(start, 3, "0,0") == 0);
}

enum class Commas { text, decimal, ambiguous, thousands };

template <class Cells>
Commas classify_commas(Cells column, bool is_implied, bool has_points) {
  auto cells = column | std::views::filter([](const auto& cell) { return cell.contains(','); });
  if (cells.empty()) return Commas::text;
  const bool are_numbers = std::ranges::all_of(
      cells, [](const std::string& cell) { return with_decimal_point(cell).has_value(); });
  if (are_numbers && (is_implied || !has_points)) {
    const bool is_certain =
        (is_implied && !has_points) || std::ranges::any_of(cells, is_certainly_decimal);
    return is_certain ? Commas::decimal : Commas::ambiguous;
  }
  // 64,128 is a list of sizes.
  const bool are_thousands = std::ranges::all_of(cells, [](const std::string& cell) {
    return has_thousands(cell, ",") && !has_word(",128 ,256 ,512", cell.substr(cell.size() - 4));
  });
  return are_thousands ? Commas::thousands : Commas::text;
}

/// Returns what a program could misread in the cell and how to write it instead, or "".
std::string doubt_of_cell(const std::string& cell, Commas commas, bool has_decimal_commas) {
  if (commas == Commas::ambiguous && cell.contains(','))
    return "may be a number or a list. Write a number as " + with_decimal_point(cell).value_or("");
  bool is_grouped = commas == Commas::thousands && cell.contains(',');
  for (const char* separator : {"\u00a0", "\u202f", "\u2009", "'", "\u2019"})
    is_grouped = is_grouped || has_thousands(cell, separator);
  if (has_decimal_commas)
    is_grouped =
        is_grouped || has_thousands(cell, " ") || (has_thousands(cell, ".") && !cell.contains(','));
  if (is_grouped) return "may have thousands separators. Write a number without them";
  if (has_unexpanded_variable(cell)) return "is not expanded. Write the value out";
  if (std::ranges::all_of(cell, [](char c) { return static_cast<unsigned char>(c) < 128; }))
    return "";
  if (std::ranges::count(printable(cell), '?') != std::ranges::count(cell, '?'))
    return "is not UTF-8. Save the file as UTF-8";
  // U+FF0D to U+FF19, which East Asian keyboards produce.
  const bool is_wide_number = std::ranges::all_of(cell, [](char c) {
    return is_digit(c) || c == '.' || c == '-' || c == '\xef' || c == '\xbc' ||
           (static_cast<unsigned char>(c) >= 0x8d && static_cast<unsigned char>(c) <= 0x99);
  });
  return is_wide_number ? "has full-width digits. Write a number in ASCII" : "";
}

auto column_of(GridAxis& axis, std::size_t column) {
  return std::views::iota(std::size_t{0}, count_points(axis)) |
         std::views::transform([&axis, column](std::size_t row) -> std::string& {
           return axis.values[row * axis.names.size() + column];
         });
}

bool is_number_cell(const std::string& cell) {
  return table_number(cell) || with_decimal_point(cell);
}

/// Whether the cell is the only one of its column that is not a number.
bool is_odd_cell(GridAxis& axis, std::size_t row, std::size_t column) {
  const auto cells = column_of(axis, column);
  return !is_number_cell(axis.values[row * axis.names.size() + column]) &&
         std::ranges::count_if(cells, is_number_cell) + 1 == std::ranges::ssize(cells);
}

bool is_unit_name(const std::string& cell) {
  if (cell.empty() || std::ranges::any_of(cell, is_digit)) return cell.starts_with("1/");
  return cell.starts_with('[') || cell.starts_with('(') || cell.contains('/') ||
         (cell.size() <= 4 && static_cast<unsigned char>(cell[0]) > 127) ||
         has_word(
             "- % # $ ns us ms s sec seconds min minutes h hours d days b kb mb gb kib mib gib "
             "bytes mm cm m km g kg hz khz mhz k w kw kwh v a pa deg rad px eur usd count steps "
             "epochs samples tokens int float",
             to_lower(cell));
}

/// Returns the problem of a first row with units, or of a last row with totals.
std::string problem_of_outer_rows(GridCells& cells) {
  GridAxis& axis = cells.axis;
  const std::size_t last = cells.lines.size() - 1;
  const auto first_row = std::span(axis.values).first(axis.names.size());
  const auto last_row = std::span(axis.values).last(axis.names.size());
  const auto label = std::ranges::find_if_not(last_row, &std::string::empty);
  const std::string word =
      label == last_row.end() ? "" : to_lower(label->substr(0, label->find_first_of(" :")));
  const bool has_label = has_word("total totals grand sum mean average summe gesamt", word);
  const bool has_number = std::ranges::any_of(first_row, is_number_cell);
  for (std::size_t i = 0; last > 0 && i < axis.names.size(); ++i) {
    const bool has_units = !has_number && is_unit_name(first_row[i]) && is_odd_cell(axis, 0, i);
    if (has_units || (has_label && (label->starts_with("Total") || is_odd_cell(axis, last, i))))
      return "line " + std::to_string(cells.lines[has_units ? 0 : last]) + " seems to have " +
             (has_units ? "units" : "totals") +
             ". Remove it. To run it as a task, write the file as JSON Lines";
  }
  return "";
}

}  // namespace

bool has_unexpanded_variable(std::string_view value) {
  for (std::size_t at = value.find('$'); at != value.npos; at = value.find('$', at + 1)) {
    TextCursor cursor(value.substr(at + 1));
    cursor.take('{');
    const auto name = cursor.take_while([](char c) { return is_alphanumeric(c) || c == '_'; });
    if (name.size() > 1 && is_upper(name[0]) && std::ranges::none_of(name, is_lower)) return true;
  }
  return value.starts_with("~/");
}

std::string settle_csv_cells(GridCells& cells, bool implies_decimal_commas) {
  if (std::string problem = problem_of_outer_rows(cells); !problem.empty()) return problem;
  GridAxis& axis = cells.axis;
  const bool has_points = std::ranges::any_of(axis.values, [](const std::string& cell) {
    return cell.contains('.') && table_number(cell) && !has_thousands(cell, ".");
  });
  std::vector<Commas> commas(axis.names.size());
  for (std::size_t i = 0; i < commas.size(); ++i)
    commas[i] = classify_commas(column_of(axis, i), implies_decimal_commas, has_points);
  const bool has_decimal_commas = std::ranges::count(commas, Commas::decimal) > 0;
  for (std::size_t i = 0; i < axis.values.size(); ++i) {
    const std::size_t column = i % commas.size();
    std::string& cell = axis.values[i];
    const std::string doubt =
        cells.is_used[column] ? doubt_of_cell(cell, commas[column], has_decimal_commas) : "";
    if (!doubt.empty())
      return "line " + std::to_string(cells.lines[i / commas.size()]) + ": " + in_quotes(cell) +
             " in column " + in_quotes(axis.names[column]) + " " + doubt +
             ". To pass the text itself, write the file as JSON Lines: {\"" +
             printable(axis.names[column]) + R"(": "TEXT"})";
    if (commas[column] == Commas::decimal) cell = with_decimal_point(cell).value_or(cell);
  }
  return "";
}

}  // namespace gpl::jobspec
