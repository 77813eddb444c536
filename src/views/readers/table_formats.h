#pragma once

#include <string>
#include <string_view>

#include "gpl/core/text.h"
#include "gpl/views/table_reader.h"

/// The parsers behind `read_table`. They take decoded text.
namespace gpl::views {

Result<Table> read_csv_table(std::string_view text, const TableOptions& options,
                             const RecordSink& sink);
/// The first record starts at the offset `start`.
Result<Table> read_json_table(std::string_view text, std::size_t start, const TableOptions& options,
                              const RecordSink& sink);

inline std::string at_table_line(std::size_t line, const std::string& message) {
  return "line " + std::to_string(line) + " " + message;
}

inline Error table_error(std::size_t line, const std::string& message) {
  return {Code::invalid, at_table_line(line, message)};
}

inline std::string format_record_limit(const TableOptions& options) {
  return "exceeds the limit of " + counted(options.max_records, "row");
}

}  // namespace gpl::views
