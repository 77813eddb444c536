#include "gpl/views/table_reader.h"

#include <algorithm>
#include <charconv>
#include <cstdlib>
#include <utility>

#include "gpl/core/text.h"
#include "gpl/core/user_text.h"
#include "views/readers/table_formats.h"

namespace gpl::views {
namespace {

/// Returns the offset of the first JSON record, which a few title lines may precede.
std::optional<std::size_t> find_json_start(std::string_view text) {
  constexpr int max_title_lines = 5;
  TextCursor cursor(text);
  bool has_only_comments = true;
  for (int line = 0; line <= max_title_lines; ++line) {
    cursor.take_while(is_whitespace);
    TextCursor ahead = cursor;
    if (line == 0 && ahead.take('[')) {
      ahead.take_while(is_whitespace);
      if (ahead.at_end() || !is_lower(to_lower(ahead.rest().front()))) return cursor.at();
    }
    if (line == 0 ? ahead.take('{') : ahead.take("{\"") && !ahead.next_is('"')) return cursor.at();
    const std::size_t start = cursor.at();
    const std::string_view title = trimmed(cursor.take_while([](char c) { return c != '\n'; }));
    if (has_only_comments && (title == "{" || title == "[")) return start;
    has_only_comments = has_only_comments && title.find_first_of("#/`") == 0;
  }
  return std::nullopt;
}

}  // namespace

std::optional<double> table_number(std::string_view text) {
  if (text.starts_with('+') && !text.starts_with("+-")) text.remove_prefix(1);
  double number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  // from_chars also takes "nan(1)".
  if (text.empty() || end != text.data() + text.size() || text.ends_with(')')) return std::nullopt;
  // strtod rounds a number beyond the range to infinity or zero.
  return error == std::errc() ? number : std::strtod(std::string(text).c_str(), nullptr);
}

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

Result<Table> read_table(std::string bytes, const TableOptions& options, const RecordSink& sink) {
  if (bytes.starts_with("PK\x03\x04") || bytes.starts_with("\xd0\xcf\x11\xe0"))
    return Error{Code::invalid, "the file is a workbook or an archive. Save it as CSV"};
  TableOptions implied = options;
  implied.allows_cut_end = options.allows_cut_end || options.is_growing;
  implied.keeps_bare_rows =
      options.keeps_bare_rows && (bytes.find('\r') == bytes.npos || bytes.find(';') == bytes.npos);
  const Result<std::string> decoded = decode_text(std::move(bytes));
  if (!decoded.ok()) return Error{Code::invalid, "the file " + decoded.error().message};
  const std::string_view text = decoded.value();
  if (const std::size_t at = text.find('\0'); at != std::string_view::npos)
    return table_error(static_cast<std::size_t>(std::ranges::count(text.substr(0, at), '\n')) + 1,
                       "has a NUL byte, so the file is not CSV or JSON in UTF-8");
  const std::optional<std::size_t> start = find_json_start(text);
  return start ? read_json_table(text, *start, implied, sink) : read_csv_table(text, implied, sink);
}

}  // namespace gpl::views
