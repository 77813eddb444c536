#include "jobspec/grid_file.h"

#include <algorithm>
#include <map>
#include <set>
#include <span>
#include <utility>

#include "gpl/cli/user_files.h"
#include "gpl/core/short_list.h"
#include "gpl/core/text.h"
#include "gpl/views/table_reader.h"
#include "jobspec/grid_cells.h"
#include "jobspec/grid_placeholders.h"

namespace gpl::jobspec {
namespace {

/// Collects the records of a table as the rows of an axis.
class GridRows {
 public:
  explicit GridRows(std::string_view command) : command_(command) {}

  void add(const views::Table& table, views::TableRecord& record) {
    if (kept_.empty()) choose_columns(table);
    if (problem.empty()) problem = add_row(table, record);
  }

  GridCells cells;
  std::set<std::string> left_out;  ///< the quoted names of columns, or of some of their cells
  std::string problem;

 private:
  void choose_columns(const views::Table& table) {
    const auto is_used = [this](const std::string& name) { return uses_parameter(command_, name); };
    // A command that names no column reads their variables, and may need any of them.
    const bool needs_all = std::ranges::none_of(table.columns, is_used);
    std::map<std::string, std::size_t> names_of_variable;
    for (const std::string& name : table.columns) ++names_of_variable[grid_variable(name)];
    const auto is_valid = [](const std::string& name) {
      return validate(Grid{{GridAxis{{name}, {""}}}}).ok();
    };
    const bool has_valid = std::ranges::any_of(table.columns, is_valid);
    for (std::size_t i = 0; i < table.columns.size(); ++i) {
      const std::string& name = table.columns[i];
      const bool is_needed = needs_all ? is_valid(name) || !has_valid : is_used(name);
      if (!is_needed && (!is_valid(name) || names_of_variable[grid_variable(name)] > 1 ||
                         table.columns.size() > Grid::max_parameters)) {
        left_out.insert(in_quotes(name));
        continue;
      }
      kept_.push_back(i);
      cells.axis.names.push_back(name);
      cells.is_used.push_back(is_needed);
    }
    if (kept_.size() > Grid::max_parameters)
      problem = "the table has more than " + counted(Grid::max_parameters, "column");
    else
      cells.axis.values.reserve(table.record_count * kept_.size());
  }

  /// Returns what keeps the record from being a task, or "".
  std::string add_row(const views::Table& table, views::TableRecord& record) {
    constexpr std::size_t max_row_bytes = 65536;
    const auto fault = [&](const std::string& reason) {
      return cli::format_line_numbers({record.line}) + " has " + reason;
    };
    // A line of text among rows is a remark rather than the first cell of a row.
    const bool is_remark = !table.is_json && record.fields.size() == 1 &&
                           !views::table_number(record.fields.front().text);
    std::size_t bytes = 0;
    for (const views::TableField& field : record.fields) bytes += field.text.size();
    const bool is_long = std::exchange(bytes, 0) > max_row_bytes;
    for (std::size_t i = 0; i < kept_.size(); ++i) {
      const auto field =
          std::ranges::lower_bound(record.fields, kept_[i], {}, &views::TableField::column);
      const bool is_missing = field == record.fields.end() || field->column != kept_[i];
      if (is_missing && (cells.is_used[i] || is_remark))
        return fault("no value for " + in_quotes(cells.axis.names[i]));
      std::string text = is_missing ? "" : std::move(field->text);
      if (!cells.is_used[i] &&
          ((is_long && text.size() > max_row_bytes / kept_.size()) || text.contains('\0'))) {
        left_out.insert(in_quotes(cells.axis.names[i]));
        text.clear();
      }
      if (text.contains('\0')) return fault("a NUL character, which cannot be passed to a command");
      bytes += text.size();
      cells.axis.values.push_back(std::move(text));
    }
    cells.lines.push_back(record.line);
    return bytes > max_row_bytes ? fault("more than " + counted(max_row_bytes, "byte")) : "";
  }

  std::string_view command_;
  std::vector<std::size_t> kept_;  ///< the table's column for each of the axis
};

/// Only the command shows that the wrong row was taken for the header.
std::string problem_of_header(const views::Table& table, const GridAxis& axis,
                              std::string_view command) {
  const auto is_used = [&](const std::string& name) {
    return !name.empty() && !is_digit(name[0]) && has_placeholder(command, name);
  };
  if (std::ranges::any_of(table.columns, is_used)) return "";
  if (const auto name = std::ranges::find_if(table.title_cells, is_used);
      name != table.title_cells.end())
    return "the header with " + in_quotes(*name) +
           " does not match the rows below it. Quote values that contain the delimiter";
  const auto first_row =
      std::span(axis.values).first(std::min(axis.names.size(), axis.values.size()));
  if (std::ranges::none_of(first_row, is_used)) return "";
  return "the row " + in_quotes(joined(table.columns, ",")) +
         " seems to be a title above the header. Remove it";
}

/// `{"lr": [0.1, 0.01]}` describes a product in other tools.
std::string problem_of_lone_object(const GridCells& cells) {
  for (std::size_t i = 0; cells.lines.size() == 1 && i < cells.is_used.size(); ++i)
    if (cells.is_used[i] && cells.axis.values[i].starts_with('['))
      return in_quotes(cells.axis.names[i]) +
             " is a list in the only object. For a task for each element, write --grid NAME=A,B. "
             "For one task with the whole list, put the object in brackets: [{...}]";
  return "";
}

}  // namespace

Result<GridAxis> read_grid_file(const std::string& path, std::string_view command,
                                std::vector<std::string>& warnings) {
  constexpr std::size_t max_file_bytes = std::size_t{64} << 20U;
  const std::string prefix = (path == "-" ? "standard input" : printable(path)) + ": ";
  Result<std::string> text = cli::read_text_file(path, max_file_bytes);
  if (!text.ok()) return text.error();
  const bool is_array = trimmed(text.value()).ends_with(']');
  GridRows rows(command);
  const Result<views::Table> read = views::read_table(
      std::move(text).value(), {.flattens = false, .max_records = most_tasks, .is_verbatim = true},
      [&](const views::Table& table, views::TableRecord& record) { rows.add(table, record); });
  if (!read.ok()) return Error{Code::invalid, prefix + read.error().message};
  const views::Table& table = read.value();
  if (table.record_count == 0)
    return Error{Code::invalid,
                 prefix + "there are no rows of values, so there are no tasks to run"};
  std::string problem = problem_of_header(table, rows.cells.axis, command);
  if (problem.empty()) problem = rows.problem;
  if (!problem.empty()) return Error{Code::invalid, prefix + problem};
  if (!table.is_json)
    problem = settle_csv_cells(rows.cells, table.implies_decimal_commas);
  else if (!is_array)
    problem = problem_of_lone_object(rows.cells);
  if (!problem.empty()) return Error{Code::invalid, prefix + problem};
  for (const std::string& note : table.notes) warnings.push_back(prefix + note);
  if (!rows.left_out.empty())
    warnings.push_back(prefix + "skipped what cannot be a variable in the unused columns " +
                       short_list({rows.left_out.begin(), rows.left_out.end()}));
  return std::move(rows.cells.axis);
}

}  // namespace gpl::jobspec
