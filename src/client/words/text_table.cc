#include "gpl/client/text_table.h"

#include <algorithm>
#include <utility>

#include "client/words/command_shortener.h"
#include "gpl/core/text.h"

namespace gpl::client {
namespace {

constexpr std::size_t gap = 2;
constexpr std::size_t note_indent = 7;
/// With less room, a cell of the last column moves to its own line or block.
constexpr std::size_t min_last_width = 12;
/// A note moves to the next line rather than leave less than this of a command.
constexpr std::size_t min_command_beside_note = 24;

std::vector<std::size_t> widths_of(const TextTable& table) {
  std::vector<std::size_t> widths;
  const auto widen = [&](const std::vector<std::string>& cells) {
    widths.resize(std::max(widths.size(), cells.size()));
    for (std::size_t i = 0; i < cells.size(); ++i)
      widths[i] = std::max(widths[i], shown_width(cells[i]));
  };
  widen(table.header);
  for (const TextTable::Row& row : table.rows) widen(row.cells);
  return widths;
}

std::string all_but_last(const std::vector<std::string>& cells,
                         const std::vector<std::size_t>& widths) {
  std::string line;
  for (std::size_t i = 0; i + 1 < cells.size(); ++i)
    line += cells[i] + std::string(widths[i] - shown_width(cells[i]) + gap, ' ');
  return line;
}

/// The width of a plain number's fraction and exponent. It is 0 for any other text.
std::size_t fraction_width(const std::string& cell) {
  if (cell.find_first_not_of("0123456789+-.eE") != cell.npos) return 0;
  return cell.size() - std::min(cell.find_first_of(".eE"), cell.size());
}

/// Gives all rows the same number of cells, and pads the numbers to the width of their column.
TextTable aligned(TextTable table) {
  for (TextTable::Row& row : table.rows)
    row.cells.resize(std::max(row.cells.size(), table.header.size()));
  for (std::size_t i = 0; i < table.header.size(); ++i) {
    if (std::ranges::count(table.numbers, table.header[i]) == 0) continue;
    std::size_t fraction = 0;
    for (const TextTable::Row& row : table.rows)
      fraction = std::max(fraction, fraction_width(row.cells[i]));
    std::size_t width = shown_width(table.header[i]);
    for (TextTable::Row& row : table.rows) {
      std::string& cell = row.cells[i];
      if (cell.find_first_not_of("0123456789+-.eE") == cell.npos)
        cell.append(fraction - fraction_width(cell), ' ');
      width = std::max(width, shown_width(cell));
    }
    const auto pad = [&](std::string& cell) { cell.insert(0, width - shown_width(cell), ' '); };
    pad(table.header[i]);
    for (TextTable::Row& row : table.rows) pad(row.cells[i]);
  }
  table.numbers.clear();
  return table;
}

std::size_t widest_word(std::string_view text) {
  std::size_t width = 0;
  for (const std::string_view word : split(text, ' ')) width = std::max(width, shown_width(word));
  return width;
}

std::string without_padding(std::string line) { return line.erase(line.find_last_not_of(' ') + 1); }

/// Appends the last cell and the note to `line`, which holds the other cells.
std::string finish_row(std::string line, std::string last, const std::string& note,
                       std::size_t width, const CommandShortener* commands, bool has_colour) {
  const auto room_from = [&](std::size_t column) { return width - std::min(width, column); };
  const std::size_t note_width = note.empty() ? 0 : gap + shown_width(note);
  std::size_t column = shown_width(line);
  const std::size_t needed =
      commands != nullptr ? std::min(shown_width(last), min_last_width) : widest_word(last);
  if (needed > room_from(column)) {
    line = without_padding(std::move(line)) + "\n" + std::string(note_indent, ' ');
    column = note_indent;
  }
  const std::size_t room = room_from(column);
  if (commands != nullptr) {
    const bool shares = room >= note_width + min_command_beside_note;
    last = commands->shorten(last, shares ? room - note_width : std::max(room, min_last_width));
  }
  line += shown_width(last) > room && commands == nullptr ? wrapped(last, column, width) : last;
  if (note.empty()) return without_padding(std::move(line));
  if (shown_width(last) + note_width <= room)
    return line + std::string(gap, ' ') + styled(note, Style::dim, has_colour);
  line = without_padding(std::move(line));
  const std::string indent(note_indent, ' ');
  const std::string lines = indent + wrapped(note, note_indent, width);
  for (const std::string_view part : split(lines, '\n'))
    line.append("\n").append(styled(std::string(part), Style::dim, has_colour));
  return line;
}

/// Distributes the columns over tables that fit `width`. Each repeats the first column.
std::vector<TextTable> split_into_blocks(const TextTable& table, std::size_t width) {
  const std::vector<std::size_t> widths = widths_of(table);
  if (table.last_may_be_cut || table.header.size() <= 2) return {table};
  // A single block suffices if the last column can wrap. Numbers are as wide as their header.
  const std::size_t last_width = std::max(min_last_width, shown_width(table.header.back()));
  if (table_width(table) - widths.back() + last_width <= width) return {table};
  std::vector<TextTable> blocks;
  std::size_t used = 0;
  const auto copy_column = [&](std::size_t column) {
    blocks.back().header.push_back(table.header[column]);
    for (std::size_t i = 0; i < table.rows.size(); ++i)
      blocks.back().rows[i].cells.push_back(table.rows[i].cells[column]);
  };
  for (std::size_t column = 1; column < table.header.size(); ++column) {
    if (blocks.empty() || used + gap + widths[column] > width) {
      blocks.emplace_back().rows.resize(table.rows.size());
      copy_column(0);
      used = widths[0];
    }
    copy_column(column);
    used += gap + widths[column];
  }
  for (std::size_t i = 0; i < table.rows.size(); ++i) blocks[0].rows[i].note = table.rows[i].note;
  return blocks;
}

}  // namespace

std::size_t table_width(const TextTable& table) {
  std::size_t total = 0;
  for (const std::size_t width : widths_of(aligned(table))) total += (total == 0 ? 0 : gap) + width;
  return total;
}

std::vector<std::string> format_rows(const TextTable& unaligned, std::size_t width,
                                     bool has_colour) {
  const TextTable table = aligned(unaligned);
  const std::vector<std::size_t> widths = widths_of(table);
  CommandShortener commands;
  if (table.last_may_be_cut)
    for (const TextTable::Row& row : table.rows) commands.add(row.cells.back());
  const auto format = [&](const std::vector<std::string>& cells, const std::string& note) {
    return finish_row(all_but_last(cells, widths), cells.back(), note, width,
                      table.last_may_be_cut ? &commands : nullptr, has_colour);
  };
  std::vector<std::string> rows;
  if (!table.header.empty())
    rows.push_back(styled(format(table.header, ""), Style::bold, has_colour));
  for (const TextTable::Row& row : table.rows) rows.push_back(format(row.cells, row.note));
  return rows;
}

std::string to_text(const TextTable& table, std::optional<std::size_t> width, bool has_colour) {
  std::string text;
  if (width) {
    for (const TextTable& block : split_into_blocks(aligned(table), *width))
      text.append(text.empty() ? "" : "\n")
          .append(joined(format_rows(block, *width, has_colour), "\n"))
          .append("\n");
    return text;
  }
  const std::vector<std::size_t> widths = widths_of(table);
  if (!table.header.empty()) text = all_but_last(table.header, widths) + table.header.back() + "\n";
  for (const TextTable::Row& row : table.rows)
    text += all_but_last(row.cells, widths) + row.cells.back() +
            (row.note.empty() ? "" : std::string(gap, ' ') + row.note) + "\n";
  return text;
}

std::string csv_cell(std::string text, bool marks_as_text) {
  if (marks_as_text) text.insert(text.begin(), '\'');
  if (text.find_first_of(",;\"\t\r\n") == std::string::npos && trimmed(text) == text) return text;
  std::string quoted = "\"";
  for (const char c : text) quoted.append(c == '"' ? 2 : 1, c);
  return quoted + '"';
}

}  // namespace gpl::client
