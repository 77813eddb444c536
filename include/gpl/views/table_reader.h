#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/result.h"

/// Reads CSV, JSON and JSON Lines files as programs, spreadsheets and people save them. gpl(1)
/// describes the rules.
namespace gpl::views {

struct TableField {
  std::size_t column = 0;  ///< an index into Table::columns
  /// As written, without quotes. A decimal comma has become a point. A JSON array is its source.
  std::string text;
  bool is_null = false;  ///< JSON's null, whose text is "null", or an empty CSV cell
};

struct TableRecord {
  std::size_t line = 0;            ///< where it starts, from 1
  std::vector<TableField> fields;  ///< ordered by column; a record may lack columns
};

struct Table {
  static constexpr std::size_t max_columns = 4096;
  std::vector<std::string> columns;  ///< unique, in the order of their first appearance
  std::size_t record_count = 0;
  std::vector<std::string> notes;  ///< on text that was skipped or changed; each follows "FILE: "
  std::vector<std::string> title_cells;  ///< of the CSV rows above the header
  bool is_json = false;
  /// Semicolons delimit the cells, and no number with a comma is quoted as if it were text.
  bool implies_decimal_commas = false;
};

struct TableOptions {
  /// An incomplete last record is skipped with a note. Otherwise it is an error.
  bool allows_cut_end = false;
  /// The writer is running or was interrupted, so a CSV row without a line end is incomplete, even
  /// if it has all its cells. Implies `allows_cut_end`.
  bool is_growing = false;
  /// {"val": {"loss": 1}} has the column val.loss. Otherwise a nested object is its source text.
  bool flattens = true;
  std::size_t max_records = std::numeric_limits<std::size_t>::max();
  /// A CSV row of bare delimiters is a record, as pandas writes one of NaN. In a file with CR and
  /// semicolons, it is a spreadsheet's padding, and is always skipped with a note.
  bool keeps_bare_rows = false;
  /// If false, the sink may get records before an error, and a table that is still growing.
  bool checks_first = true;
  /// Decimal commas stay, and CSV columns may share a name. The caller judges both.
  bool is_verbatim = false;
};

/// Receives each record in order, and may move from it. Only the table's notes are still
/// incomplete.
using RecordSink = std::function<void(const Table&, TableRecord&)>;

/// Detects the format and the encoding from the bytes. An empty file has no records. Returns
/// Code::invalid with a message that follows "FILE: " and names the line. By default, the whole
/// text is checked before `sink` gets the first record. The reader keeps no records, and its time
/// is linear in the input.
Result<Table> read_table(std::string bytes, const TableOptions& options, const RecordSink& sink);

/// The decimal number that the whole text is. NaN, Inf and Infinity count, in any case.
std::optional<double> table_number(std::string_view text);

/// Converts "0,5", "1,5E-03" and "1.234,5". Returns nothing for any other text.
std::optional<std::string> with_decimal_point(const std::string& cell);

}  // namespace gpl::views
