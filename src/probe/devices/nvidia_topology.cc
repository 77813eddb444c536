#include "probe/devices/nvidia_topology.h"

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <utility>

#include "gpl/core/text.h"

namespace gpl::probe {
namespace {

constexpr std::size_t max_linked_cards = 64;

/// Splits a line at whitespace and at the escape sequences that underline the header.
std::vector<std::string_view> topology_cells(std::string_view line) {
  std::vector<std::string_view> cells;
  for (TextCursor text(line); !text.at_end();) {
    if (text.take('\x1b')) {
      text.take_while([](char c) { return c == '[' || c == ';' || is_digit(c); });
      text.take('m');
    } else if (text.take_while(is_whitespace).empty()) {
      cells.push_back(text.take_while([](char c) { return c != '\x1b' && !is_whitespace(c); }));
    }
  }
  return cells;
}

std::optional<std::size_t> topology_index(std::string_view cell) {
  if (!cell.starts_with("GPU")) return std::nullopt;
  const std::optional<std::size_t> index = number_in<std::size_t>(cell.substr(3));
  return index && *index < max_linked_cards ? index : std::nullopt;
}

std::uint32_t link_quality(std::string_view cell) {
  constexpr auto paths = std::to_array<std::string_view>({"SYS", "NODE", "PHB", "PXB", "PIX"});
  if (cell == "SOC") cell = "SYS";  // its name in old drivers
  for (std::uint32_t i = 0; i < paths.size(); ++i)
    if (cell == paths[i]) return i + 1;
  if (!cell.starts_with("NV")) return 0;
  const std::uint32_t count = number_in<std::uint8_t>(cell.substr(2)).value_or(0);
  return count == 0 ? 0 : std::uint32_t{paths.size()} + count;
}

}  // namespace

NvidiaLinks parse_nvidia_topology(std::string_view text) {
  NvidiaLinks links;
  std::vector<std::size_t> columns;
  for (const std::string_view line : split(text, '\n')) {
    const std::vector<std::string_view> cells = topology_cells(line);
    const std::optional<std::size_t> card =
        cells.size() > 1 ? topology_index(cells[0]) : std::nullopt;
    if (!card) continue;
    if (topology_index(cells[1])) {
      columns.clear();
      for (const std::string_view cell : cells) {
        const std::optional<std::size_t> column = topology_index(cell);
        if (!column || columns.size() == max_linked_cards) break;
        columns.push_back(*column);
      }
      continue;
    }
    if (cells.size() <= columns.size()) continue;
    std::vector<std::uint32_t> row;
    bool has_diagonal = false;
    for (std::size_t i = 0; i < columns.size(); ++i) {
      row.resize(std::max(row.size(), columns[i] + 1));
      row[columns[i]] = link_quality(cells[i + 1]);
      if (columns[i] == *card) has_diagonal = cells[i + 1] == "X";
    }
    if (has_diagonal) links[static_cast<int>(*card)] = std::move(row);
  }
  return links;
}

}  // namespace gpl::probe
