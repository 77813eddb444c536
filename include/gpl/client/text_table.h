#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

/// Text and tables for terminals. All text is UTF-8, and may contain the sequences that `styled`
/// adds. Text from users or peers must pass through `printable` first.
namespace gpl::client {

enum class Style { plain, bold, dim, good, warning, bad, selected };

/// Surrounds `text` with the style's escape sequences if `has_colour`. Different kinds of styles
/// (weight, colour, selection) can be nested.
std::string styled(std::string text, Style style, bool has_colour);

/// The number of terminal columns. East Asian wide characters and emoji take two. Combining marks
/// and styles take none.
std::size_t shown_width(std::string_view text);

/// Cuts `text` to at most `width` columns. An ellipsis replaces the part that is left out, which
/// is the end, except for the last `kept_end` columns. Requires `kept_end < width`, or 0.
std::string shortened(std::string_view text, std::size_t width, std::size_t kept_end = 0);

/// Breaks `text` at spaces into lines of at most `width` columns. The first line is assumed to
/// start at column `indent`, and the others are indented to it. A longer word gets its own line.
std::string wrapped(std::string_view text, std::size_t indent, std::size_t width);

/// Breaks `text` into pieces of at most `width` columns, wherever they are full.
std::vector<std::string> folded(std::string_view text, std::size_t width);

/// A table for people. Columns are two spaces apart, and as wide as their contents.
struct TextTable {
  struct Row {
    std::vector<std::string> cells;
    std::string note = {};  ///< follows the cells, and is never cut
  };
  std::vector<std::string> header;
  std::vector<Row> rows;
  /// The last column holds commands. A terminal shows the parts in which they differ.
  bool last_may_be_cut = false;
  /// The headers of columns that a terminal aligns to the right, or at the decimal point.
  std::vector<std::string> numbers = {};
};

/// The width of the widest row, without notes.
std::size_t table_width(const TextTable& table);

/// Formats the table. Lines end with \n. Without a `width`, each row is one left-aligned line,
/// which scripts rely on. With one, the last column and the notes wrap at spaces, and columns that
/// do not fit continue in further blocks that repeat the first column. Only commands are cut.
std::string to_text(const TextTable& table, std::optional<std::size_t> width,
                    bool has_colour = false);

/// The same in a single block: the header, then each row. An element may have several lines, and
/// has no final \n.
std::vector<std::string> format_rows(const TextTable& table, std::size_t width, bool has_colour);

/// Quotes as in RFC 4180. With `marks_as_text`, an apostrophe keeps a spreadsheet from evaluating
/// it.
std::string csv_cell(std::string text, bool marks_as_text);

}  // namespace gpl::client
