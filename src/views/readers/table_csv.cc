// RFC 4180, with detection of the delimiter, the header row and decimal commas.
#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "gpl/core/text.h"
#include "views/readers/table_formats.h"

namespace gpl::views {
namespace {

struct CsvRow {
  std::size_t line = 0;
  std::vector<std::string> cells;
  std::size_t filled = 0;  ///< cells that are not empty
  std::size_t extent = 0;  ///< cells up to the last filled one
  bool has_line_end = false;
  bool has_open_quote = false;
  bool has_quotes = false;
  bool has_quoted_comma = false;  ///< in a number, although it is no delimiter
  bool follows_skipped_line = false;
};

/// Splits text into rows, and skips blank lines.
class CsvRows {
 public:
  CsvRows(std::string_view text, char delimiter) : cursor_(text), delimiter_(delimiter) {}

  /// Rows whose cells are all empty are skipped too, unless `includes_empty` is set.
  std::optional<CsvRow> next(bool includes_empty = false) {
    for (const std::size_t first_line = line_; !cursor_.at_end();) {
      CsvRow row{line_++, {}};
      row.follows_skipped_line = row.line > first_line;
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
      if (includes_empty && (row.has_quotes || row.cells.size() > 1)) return row;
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
      row.has_quotes = true;
      if (delimiter_ == ';' && with_decimal_point(cell)) row.has_quoted_comma = true;
      row.has_open_quote = !cursor_.take('"');
      if (trimmed(cursor_.take_while(is_in_cell)).empty()) {
        line_ += static_cast<std::size_t>(std::ranges::count(cell, '\n'));
        return cell;
      }
      cursor_ = start;  // text follows the quotes, so they are part of the value
    }
    // Tables that are copied from a web page have no-break spaces around numbers.
    constexpr std::string_view space = "\u00a0";
    std::string_view cell = trimmed(cursor_.take_while(is_in_cell));
    while (cell.starts_with(space)) cell = trimmed(cell.substr(space.size()));
    while (cell.ends_with(space)) cell = trimmed(cell.substr(0, cell.size() - space.size()));
    return std::string(cell);
  }

  TextCursor cursor_;
  char delimiter_;
  std::size_t line_ = 1;
};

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

bool is_csv_number(const std::string& text) {
  return table_number(text) || with_decimal_point(text);
}

/// Rows such as "#0.1,adam" and "# too slow" are comments if the first column has only numbers
/// otherwise.
bool resembles_comment(const TableRecord& record) {
  const std::string& text = record.fields.front().text;
  return text.starts_with("# ") || (text.starts_with('#') && is_csv_number(text.substr(1)));
}

/// "64,128" may be a list. It counts as a number if semicolons delimit the cells, or if the file
/// has a number such as "0,5" and none with a point.
class DecimalCommas {
 public:
  void observe(const TableRecord& record) {
    for (const auto& [column, text, is_null] : record.fields) {
      if (with_decimal_point(text)) {
        examples_.try_emplace(column, text);
        has_fraction_ = has_fraction_ || text.starts_with("0,") || text.starts_with("-0,") ||
                        text.find_first_of("eE") != std::string::npos;
      } else if (text.find(',') != std::string::npos) {
        lists_.insert(column);
      } else if (!has_point_ && text.find('.') != std::string::npos) {
        has_point_ = table_number(text).has_value();
      }
    }
  }

  /// Call this once all records have been observed.
  void decide(Table& table, char delimiter) {
    for (const std::size_t column : lists_) examples_.erase(column);
    converts_ = !examples_.empty() && (delimiter == ';' || (has_fraction_ && !has_point_));
    if (!converts_ && has_point_) return;
    for (const auto& [column, text] : examples_)
      table.notes.push_back(
          "column " + in_quotes(table.columns[column]) +
          (converts_ ? " has decimal commas: " + in_quotes(text) + " was read as " +
                           with_decimal_point(text).value_or("")
                     : " may have decimal commas, but " + in_quotes(text) + " was kept as text"));
  }

  void convert(Table& table, TableRecord& record) {
    if (!converts_) return;
    for (auto& [column, text, is_null] : record.fields) {
      // Beside decimal commas, "10.000" may mean ten thousand.
      if (text.size() > 4 && text[text.size() - 4] == '.' && !text.starts_with('0') &&
          text.find_first_not_of("-0123456789.") == std::string::npos &&
          noted_.insert(column).second)
        table.notes.push_back("column " + in_quotes(table.columns[column]) +
                              " may have thousands separators, but " + in_quotes(text) +
                              " was kept as written");
      if (examples_.contains(column)) text = with_decimal_point(text).value_or(text);
    }
  }

 private:
  std::map<std::size_t, std::string> examples_;
  std::set<std::size_t> lists_;
  std::set<std::size_t> noted_;
  bool has_point_ = false;
  bool has_fraction_ = false;
  bool converts_ = false;
};

Status name_csv_columns(const CsvRow& header, bool allows_repeats, Table& table) {
  if (header.extent > Table::max_columns)
    return table_error(header.line, "has more than " + counted(Table::max_columns, "column"));
  if (count_numbers(header) == header.filled)
    return table_error(header.line, "has only numbers. Add a header row that names the columns");
  std::set<std::string> seen;
  for (const std::string& cell : header.cells) {
    if (cell.empty()) continue;
    // numpy.savetxt writes its header as a comment.
    const std::string name = seen.empty() && cell.starts_with("# ") ? cell.substr(2) : cell;
    if (!seen.insert(name).second && !allows_repeats)
      return table_error(header.line, "names the column " + in_quotes(name) + " twice");
    table.columns.push_back(name);
  }
  return success();
}

/// Whether the row has no numbers, and repeats the name of a column whose last value is one.
bool is_another_csv_header(const CsvRow& row, const Table& table, const TableRecord& last) {
  if (row.filled < 2 || std::ranges::any_of(row.cells, is_csv_number)) return false;
  const std::set<std::string_view> cells(row.cells.begin(), row.cells.end());
  return std::ranges::any_of(last.fields, [&](const TableField& field) {
    return cells.contains(table.columns[field.column]) && is_csv_number(field.text);
  });
}

/// Adds the positions of filled cells without a column name to `unnamed`.
Status fill_csv_record(CsvRow& row, const CsvRow& header, TableRecord& record,
                       std::set<std::size_t>& unnamed) {
  if (row.extent > header.cells.size())
    return table_error(
        row.line, "has " + counted(row.extent, "cell") + ", but the header in line " +
                      std::to_string(header.line) + " has " + std::to_string(header.cells.size()) +
                      ". Quote values that contain the delimiter or a decimal comma");
  record.line = row.line;
  record.fields.clear();
  for (std::size_t i = 0; i < std::min(row.cells.size(), header.cells.size()); ++i) {
    const bool is_empty = row.cells[i].empty();
    if (!header.cells[i].empty())
      record.fields.push_back({record.fields.size(), std::move(row.cells[i]), is_empty});
    else if (!is_empty)
      unnamed.insert(i + 1);
  }
  return success();
}

/// Whether a row whose named cells are all empty is a record. pandas writes the index of such a
/// row in an unnamed first column, and quotes its only cell.
bool is_empty_record(const CsvRow& row, const CsvRow& header, const TableOptions& options) {
  if (row.cells.size() < header.extent) return false;
  if (row.filled > 0) return row.extent == 1;
  return row.has_quotes || options.keeps_bare_rows;
}

/// One pass over the text.
Result<Table> scan_csv(std::string_view text, const CsvLayout& layout, const TableOptions& options,
                       const std::function<void(const TableRecord&)>& on_record) {
  CsvRows rows(text, layout.delimiter);
  Table table;
  table.implies_decimal_commas = layout.delimiter == ';';
  for (std::size_t i = 0; i < layout.header; ++i)
    if (const std::optional<CsvRow> title = rows.next())
      table.title_cells.insert(table.title_cells.end(), title->cells.begin(), title->cells.end());
  CsvRow header;
  TableRecord record;
  TableRecord last;
  std::set<std::size_t> unnamed;
  bool has_skipped_empty = false;
  while (std::optional<CsvRow> row = rows.next(!header.cells.empty())) {
    if (row->follows_skipped_line && header.cells.size() == 1 && !options.allows_cut_end &&
        !std::exchange(has_skipped_empty, true))
      table.notes.push_back(at_table_line(
          row->line - 1, "is blank. Such lines were skipped. For an empty value, write \"\""));
    table.implies_decimal_commas &= !row->has_quoted_comma;
    // Such a quote has swallowed later rows.
    if (row->has_open_quote && trimmed(row->cells.back()).find('\n') != std::string_view::npos)
      return table_error(row->line, "has a quote that is never closed");
    const bool is_short = row->filled > 0 && row->cells.size() < header.extent;
    if (row->has_open_quote || (!row->has_line_end && (options.is_growing || is_short))) {
      if (!options.allows_cut_end)
        return table_error(row->line, "is incomplete: the file ends inside a row");
      table.notes.push_back(at_table_line(row->line, "is incomplete, and was skipped"));
    } else if (header.cells.empty()) {
      header = *std::move(row);
      if (Status named = name_csv_columns(header, options.is_verbatim, table); !named.ok())
        return named.error();
      if (layout.header > 0)
        table.notes.push_back(at_table_line(header.line, "is the header. Skipped the text above"));
    } else if (row->cells == header.cells && header.filled > 1) {
      continue;  // a program that resumes may write its header again
    } else if (is_another_csv_header(*row, table, last)) {
      return table_error(row->line, "is a second header with other columns. Use one file for each");
    } else if (Status filled = fill_csv_record(*row, header, record, unnamed); !filled.ok()) {
      return filled.error();
    } else if (const bool is_empty = std::ranges::all_of(record.fields, &TableField::is_null);
               !is_empty || is_empty_record(*row, header, options)) {
      if (++table.record_count > options.max_records)
        return table_error(row->line, format_record_limit(options));
      on_record(record);
      if (!is_empty) std::swap(record, last);
    } else if (!std::exchange(has_skipped_empty, true)) {
      table.notes.push_back(
          at_table_line(row->line, "has only empty cells. Such rows were skipped") +
          (options.allows_cut_end ? "" : ". To keep one, write \"\" in a cell"));
    }
  }
  if (options.allows_cut_end) unnamed.erase(1);  // pandas' index is no metric
  for (const std::size_t position : unnamed)
    table.notes.push_back("column " + std::to_string(position) + " has no name, and was skipped");
  return table;
}

}  // namespace

Result<Table> read_csv_table(std::string_view text, const TableOptions& options,
                             const RecordSink& sink) {
  const CsvLayout layout = detect_csv_layout(text);
  DecimalCommas with_comments;
  DecimalCommas without_comments;
  std::size_t comments = 0;
  std::size_t first_comment_line = 0;
  bool starts_with_numbers = text.find('#') != std::string_view::npos;  // else it does not matter
  Result<Table> read = scan_csv(text, layout, options, [&](const TableRecord& record) {
    if (!options.is_verbatim) with_comments.observe(record);
    if (!starts_with_numbers) return;
    if (resembles_comment(record)) {
      if (comments++ == 0) first_comment_line = record.line;
      return;
    }
    without_comments.observe(record);
    starts_with_numbers = is_csv_number(record.fields.front().text) ||
                          std::ranges::all_of(record.fields, &TableField::is_null);
  });
  if (!read.ok()) return read;
  Table& table = read.value();
  const bool has_comments = starts_with_numbers && comments > 0 && comments < table.record_count;
  if (has_comments) {
    table.notes.push_back(
        at_table_line(first_comment_line, "starts with #. Such rows were skipped"));
    table.record_count -= comments;
  }
  DecimalCommas& commas = has_comments ? without_comments : with_comments;
  if (!options.is_verbatim) commas.decide(table, layout.delimiter);
  TableRecord converted;
  // The first pass has found any error.
  (void)scan_csv(text, layout, options, [&](const TableRecord& record) {
    if (has_comments && resembles_comment(record)) return;
    converted = record;
    commas.convert(table, converted);
    sink(table, converted);
  });
  return read;
}

}  // namespace gpl::views
