// RFC 4180, with detection of the delimiter, the header row and decimal commas.
#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "gpl/core/text.h"
#include "views/table_formats.h"

namespace gpl::views {
namespace {

struct CsvRow {
  std::size_t line = 0;
  std::vector<std::string> cells;
  std::size_t filled = 0;  ///< cells that are not empty
  std::size_t extent = 0;  ///< cells up to the last filled one
  bool has_line_end = false;
  bool has_open_quote = false;
};

/// Splits text into rows, and skips the empty ones.
class CsvRows {
 public:
  CsvRows(std::string_view text, char delimiter) : cursor_(text), delimiter_(delimiter) {}

  std::optional<CsvRow> next() {
    while (!cursor_.at_end()) {
      CsvRow row{line_++, {}};
      do {
        std::string cell = read_cell(row);
        if (row.cells.size() > Table::max_columns) row.cells.pop_back();
        row.cells.push_back(std::move(cell));
        if (row.cells.back().empty()) continue;
        ++row.filled;
        row.extent = row.cells.size();
      } while (cursor_.take(delimiter_));
      row.has_line_end = cursor_.take('\n');
      if (row.filled > 0 || row.has_open_quote) return row;
    }
    return std::nullopt;
  }

 private:
  std::string read_cell(CsvRow& row) {
    const auto is_in_cell = [this](char c) { return c != delimiter_ && c != '\n'; };
    cursor_.take_while([](char c) { return c == ' '; });
    const TextCursor start = cursor_;
    if (cursor_.take('"')) {
      std::string cell;
      while (true) {
        cell += cursor_.take_while([](char c) { return c != '"'; });
        if (!cursor_.take("\"\"")) break;
        cell += '"';
      }
      row.has_open_quote = !cursor_.take('"');
      if (trimmed(cursor_.take_while(is_in_cell)).empty()) {
        line_ += static_cast<std::size_t>(std::ranges::count(cell, '\n'));
        return cell;
      }
      cursor_ = start;  // text follows the quotes, so they are part of the value
    }
    return std::string(trimmed(cursor_.take_while(is_in_cell)));
  }

  TextCursor cursor_;
  char delimiter_;
  std::size_t line_ = 1;
};

/// Converts "0,5", "1,5E-03" and "1.234,5". Returns nothing for any other text.
std::optional<std::string> with_decimal_point(const std::string& cell) {
  std::size_t comma = cell.find(',');
  if (comma == std::string::npos || comma == 0 || !is_digit(cell[comma + 1]) || cell.size() > 64)
    return std::nullopt;
  std::string number = cell;
  number[comma] = '.';
  for (; comma > 4 && number[comma - 4] == '.' && number[0] != '0'; comma -= 4)
    number.erase(comma - 4, 1);
  return table_number(number) ? std::optional(number) : std::nullopt;
}

std::size_t count_numbers(const CsvRow& row) {
  return static_cast<std::size_t>(std::ranges::count_if(row.cells, [](const std::string& cell) {
    return table_number(cell) || with_decimal_point(cell);
  }));
}

/// The most frequent extent, and the widest of equally frequent ones. Rows of one cell do not count
/// unless the last rows are such, because a short table can have more titles than records.
std::size_t usual_extent(const std::vector<CsvRow>& rows) {
  std::map<std::size_t, std::size_t> counts;
  for (const CsvRow& row : rows) ++counts[row.extent];
  if (rows.size() > 2 && rows.back().extent > 1 && rows[rows.size() - 2].extent > 1)
    counts.erase(1);
  return std::max_element(
             counts.rbegin(), counts.rend(),
             [](const auto& one, const auto& other) { return one.second < other.second; })
      ->first;
}

/// Returns the index of the first row that is no title and has no numbers, or else 0.
std::size_t find_csv_header(const std::vector<CsvRow>& rows) {
  const std::size_t width = usual_extent(rows);
  for (std::size_t i = 0; i + 1 < rows.size(); ++i) {
    const CsvRow& row = rows[i];
    const bool precedes_table =
        i + 2 < rows.size() && count_numbers(rows[i + 1]) == 0 && count_numbers(rows[i + 2]) > 0;
    const bool stands_apart = precedes_table && rows[i + 1].line > row.line + 1 &&
                              rows[i + 2].line == rows[i + 1].line + 1;
    const bool is_comment = row.cells[0].starts_with("# ") || row.cells[0].starts_with("sep=");
    const bool is_title =
        row.extent < width || (row.filled == 1 && width > 1) || is_comment || stands_apart;
    // A narrower table precedes a second header. Its rows must not be dropped as titles.
    const auto repeats_name = [&](const CsvRow& later) { return later.cells[0] == row.cells[0]; };
    if (row.filled > 1 && !row.cells[0].empty() && count_numbers(row) == 0 &&
        rows[i + 1].extent == row.extent && count_numbers(rows[i + 1]) > 0 &&
        std::ranges::count_if(rows, repeats_name) > 1)
      return i;
    if (!is_title) return count_numbers(row) == 0 ? i : 0;
  }
  // A log may have a title and a header, but no records yet.
  const bool ends_with_header = rows.back().filled > 1 && count_numbers(rows.back()) == 0;
  return ends_with_header && rows.front().filled == 1 ? rows.size() - 1 : 0;
}

struct CsvLayout {
  char delimiter = '\0';   ///< NUL: there is one column, and it may contain any character
  std::size_t header = 0;  ///< the number of rows before it
};

/// Whether the rows are rather one named column of sentences, than a title above a table.
bool is_column_of_text(const std::vector<CsvRow>& rows, std::size_t header) {
  const auto has_space = [](const std::string& cell) {
    return cell.find(' ') != std::string::npos;
  };
  return header > 0 && rows[0].cells.size() == 1 && !has_space(rows[0].cells[0]) &&
         rows[header].line == rows[0].line + header && is_lower(rows[0].cells[0][0]) &&
         std::ranges::all_of(rows, [](const CsvRow& row) { return count_numbers(row) == 0; });
}

/// Chooses the delimiter that gives most rows the length of the header.
CsvLayout detect_csv_layout(std::string_view text) {
  constexpr std::size_t sampled_rows = 100;
  CsvLayout best;
  std::optional<int> best_score;
  for (const char delimiter : {'\0', ';', '\t', ','}) {
    std::vector<CsvRow> rows;
    CsvRows reader(text, delimiter);
    for (auto row = reader.next(); row && rows.size() < sampled_rows; row = reader.next())
      rows.push_back(*std::move(row));
    if (rows.empty()) return {delimiter, 0};
    const std::size_t header = find_csv_header(rows);
    const std::size_t width = rows[header].cells.size();
    if (delimiter == '\0') best.header = header;
    int score = 0;
    for (std::size_t i = header; i < rows.size(); ++i)
      score += rows[i].cells.size() == width ? 1 : -1;
    if (width == 1 || is_column_of_text(rows, header) || (best_score && score <= *best_score))
      continue;
    best = {delimiter, header};
    best_score = score;
  }
  return best;
}

/// Beside decimal commas, "10.000" may mean ten thousand.
void note_thousands_separators(Table& table) {
  std::set<std::size_t> noted;
  for (const TableRecord& record : table.records)
    for (const auto& [column, text, is_null] : record.fields)
      if (text.size() > 4 && text[text.size() - 4] == '.' && !text.starts_with('0') &&
          text.find_first_not_of("-0123456789.") == std::string::npos &&
          noted.insert(column).second)
        table.notes.push_back("column " + in_quotes(table.columns[column]) +
                              " may have thousands separators, but " + in_quotes(text) +
                              " was kept as written");
}

/// Drops rows such as "#0.1,adam" and "# too slow" if the first column has only numbers otherwise.
void drop_comment_rows(Table& table) {
  const auto is_number = [](const std::string& text) {
    return table_number(text) || with_decimal_point(text);
  };
  const auto is_comment = [&](const TableRecord& record) {
    const std::string& text = record.fields.front().text;
    return text.starts_with("# ") || (text.starts_with('#') && is_number(text.substr(1)));
  };
  const auto fits = [&](const TableRecord& record) {
    return is_comment(record) || is_number(record.fields.front().text);
  };
  const auto first = std::ranges::find_if(table.records, is_comment);
  if (first == table.records.end() || std::ranges::all_of(table.records, is_comment) ||
      !std::ranges::all_of(table.records, fits))
    return;
  table.notes.push_back(at_table_line(first->line, "starts with #. Such rows were skipped"));
  std::erase_if(table.records, is_comment);
}

/// "64,128" may be a list. It counts as a number if semicolons delimit the cells, or if the file
/// has a number such as "0,5" and none with a point.
void convert_decimal_commas(Table& table, char delimiter) {
  std::map<std::size_t, std::string> examples;
  std::set<std::size_t> lists;
  bool has_point = false;
  bool has_fraction = false;
  for (const TableRecord& record : table.records) {
    for (const auto& [column, text, is_null] : record.fields) {
      if (with_decimal_point(text)) {
        examples.try_emplace(column, text);
        has_fraction = has_fraction || text.starts_with("0,") || text.starts_with("-0,") ||
                       text.find_first_of("eE") != std::string::npos;
      } else if (text.find(',') != std::string::npos) {
        lists.insert(column);
      } else if (!has_point && text.find('.') != std::string::npos) {
        has_point = table_number(text).has_value();
      }
    }
  }
  for (const std::size_t column : lists) examples.erase(column);
  const bool converts = delimiter == ';' || (has_fraction && !has_point);
  if (examples.empty() || (!converts && has_point)) return;
  for (const auto& [column, text] : examples)
    table.notes.push_back(
        "column " + in_quotes(table.columns[column]) +
        (converts ? " has decimal commas: " + in_quotes(text) + " was read as " +
                        with_decimal_point(text).value_or("")
                  : " may have decimal commas, but " + in_quotes(text) + " was kept as text"));
  if (!converts) return;
  note_thousands_separators(table);
  for (TableRecord& record : table.records)
    for (TableField& field : record.fields)
      if (examples.contains(field.column))
        field.text = with_decimal_point(field.text).value_or(field.text);
}

Status name_csv_columns(const CsvRow& header, Table& table) {
  if (header.extent > Table::max_columns)
    return table_error(header.line, "has more than " + counted(Table::max_columns, "column"));
  if (count_numbers(header) == header.filled)
    return table_error(header.line, "has only numbers. Add a header row that names the columns");
  std::set<std::string> seen;
  for (const std::string& cell : header.cells) {
    if (cell.empty()) continue;
    // numpy.savetxt writes its header as a comment.
    const std::string name = seen.empty() && cell.starts_with("# ") ? cell.substr(2) : cell;
    if (!seen.insert(name).second)
      return table_error(header.line, "names the column " + in_quotes(name) + " twice");
    table.columns.push_back(name);
  }
  return success();
}

/// Whether the row has no numbers, and repeats the name of a column whose last value is one.
bool is_another_csv_header(const CsvRow& row, const Table& table) {
  if (table.records.empty() || row.filled < 2 || count_numbers(row) > 0) return false;
  const std::set<std::string_view> cells(row.cells.begin(), row.cells.end());
  return std::ranges::any_of(table.records.back().fields, [&](const TableField& field) {
    return cells.contains(table.columns[field.column]) &&
           (table_number(field.text) || with_decimal_point(field.text));
  });
}

/// Adds the positions of filled cells without a column name to `unnamed`.
Status add_csv_record(CsvRow& row, const CsvRow& header, Table& table,
                      std::set<std::size_t>& unnamed) {
  if (row.extent > header.cells.size())
    return table_error(
        row.line, "has " + counted(row.extent, "cell") + ", but the header in line " +
                      std::to_string(header.line) + " has " + std::to_string(header.cells.size()) +
                      ". Quote values that contain the delimiter or a decimal comma");
  TableRecord record{row.line, {}};
  record.fields.reserve(std::min(row.cells.size(), table.columns.size()));
  for (std::size_t i = 0; i < std::min(row.cells.size(), header.cells.size()); ++i) {
    const bool is_empty = row.cells[i].empty();
    if (!header.cells[i].empty())
      record.fields.push_back({record.fields.size(), std::move(row.cells[i]), is_empty});
    else if (!is_empty)
      unnamed.insert(i + 1);
  }
  if (!std::ranges::all_of(record.fields, &TableField::is_null))
    table.records.push_back(std::move(record));
  return success();
}

}  // namespace

Result<Table> read_csv_table(std::string_view text, const TableOptions& options) {
  const CsvLayout layout = detect_csv_layout(text);
  CsvRows rows(text, layout.delimiter);
  Table table;
  for (std::size_t i = 0; i < layout.header; ++i)
    if (const std::optional<CsvRow> title = rows.next())
      table.title_cells.insert(table.title_cells.end(), title->cells.begin(), title->cells.end());
  CsvRow header;
  std::set<std::size_t> unnamed;
  while (std::optional<CsvRow> row = rows.next()) {
    // Such a quote has swallowed later rows.
    if (row->has_open_quote && trimmed(row->cells.back()).find('\n') != std::string_view::npos)
      return table_error(row->line, "has a quote that is never closed");
    const bool is_short = row->cells.size() < header.extent;
    if (row->has_open_quote || (!row->has_line_end && (options.is_growing || is_short))) {
      if (!options.allows_cut_end)
        return table_error(row->line, "is incomplete: the file ends inside a row");
      table.notes.push_back(at_table_line(row->line, "is incomplete, and was skipped"));
    } else if (header.cells.empty()) {
      header = *std::move(row);
      if (Status named = name_csv_columns(header, table); !named.ok()) return named.error();
      if (layout.header > 0)
        table.notes.push_back(at_table_line(header.line, "is the header. Skipped the text above"));
    } else if (row->cells == header.cells && header.filled > 1) {
      continue;  // a program that resumes may write its header again
    } else if (is_another_csv_header(*row, table)) {
      return table_error(row->line, "is a second header with other columns. Use one file for each");
    } else if (Status added = add_csv_record(*row, header, table, unnamed); !added.ok()) {
      return added.error();
    }
  }
  for (const std::size_t position : unnamed)
    table.notes.push_back("column " + std::to_string(position) + " has no name, and was skipped");
  drop_comment_rows(table);
  convert_decimal_commas(table, layout.delimiter);
  return table;
}

}  // namespace gpl::views
