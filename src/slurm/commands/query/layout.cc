#include "slurm/commands/query/layout.h"

#include <algorithm>
#include <array>
#include <ctime>
#include <numeric>
#include <optional>

#include "gpl/core/text.h"
#include "gpl/posix/clock.h"

namespace gpl::slurm_commands {
namespace {

bool starts_character(char byte) { return (static_cast<unsigned char>(byte) & 0xC0U) != 0x80U; }

void append_cell(std::string& line, std::string text, const Column& column, bool cuts, bool marks) {
  auto length = static_cast<std::size_t>(std::ranges::count_if(text, starts_character));
  if (cuts && column.width > 0 && length > column.width) {
    for (; length > column.width - (marks ? 1 : 0); text.pop_back())
      if (starts_character(text.back())) --length;
    if (marks) text += '+';
    length = column.width;
  }
  const std::size_t padding = column.width - std::min(column.width, length);
  if (column.aligns_right) line.append(padding, ' ');
  line += text;
  if (!column.aligns_right) line.append(padding, ' ');
  line += column.suffix;
}

std::optional<std::size_t> field_by_letter(std::span<const FieldName> fields,
                                           std::string_view letter) {
  for (std::size_t i = 0; i < fields.size(); ++i)
    if (letter.size() == 1 && fields[i].letter == letter.front()) return i;
  return std::nullopt;
}

std::optional<std::size_t> field_by_name(std::span<const FieldName> fields, std::string_view name) {
  const std::string lower = to_lower(name);
  for (std::size_t i = 0; i < fields.size() && !name.empty(); ++i)
    if (fields[i].names.find(lower) != std::string_view::npos &&
        std::ranges::count(split(fields[i].names, ' '), lower) > 0)
      return i;
  return std::nullopt;
}

Column take_column_size(TextCursor& in) {
  Column column;
  column.aligns_right = in.take('.');
  if (const std::string_view digits = in.take_while(is_digit); !digits.empty())
    column.width = number_in<std::size_t>(digits).value_or(max_column_width + 1);
  return column;
}

Status add_column(Layout& layout, Column column, std::span<const FieldName> fields,
                  std::optional<std::size_t> field, std::string_view subject,
                  std::string_view name) {
  if (!field)
    return Error{Code::invalid,
                 "Invalid " + std::string(subject) + " format specification: " + std::string(name)};
  if (column.width > max_column_width)
    return Error{Code::invalid,
                 "a field's width is limited to " + std::to_string(max_column_width)};
  column.field = *field;
  column.header = fields[*field].header;
  column.overflows = fields[*field].overflows;
  layout.columns.push_back(std::move(column));
  return success();
}

}  // namespace

std::string Layout::header() const {
  std::string text = prefix;
  for (const Column& column : columns)
    append_cell(text, std::string(column.header), column, true, false);
  return text + "\n";
}

std::string Layout::line(const std::function<std::string(std::size_t)>& value_of) const {
  std::string text = prefix;
  for (const Column& column : columns)
    append_cell(text, printable(value_of(column.field)), column, !column.overflows, marks_cuts);
  text += '\n';
  return text;
}

Result<Layout> parse_short_format(std::string_view text, std::span<const FieldName> fields,
                                  std::string_view subject) {
  if (text == "%all") return Error{Code::invalid, "gpl does not support the format %all"};
  const auto is_literal = [](char c) { return c != '%'; };
  TextCursor in(text);
  Layout layout{std::string(in.take_while(is_literal))};
  while (in.take('%')) {
    if (in.next_is('%')) continue;
    Column column = take_column_size(in);
    const std::string_view letter = in.take_while(is_literal, 1);
    column.suffix = in.take_while(is_literal);
    const Status added =
        add_column(layout, column, fields, field_by_letter(fields, letter), subject, letter);
    if (!added.ok()) return added.error();
  }
  return layout;
}

Result<Layout> parse_long_format(std::string_view text, std::span<const FieldName> fields,
                                 std::string_view subject) {
  Layout layout;
  for (const std::string_view item : split(text, ',')) {
    if (item.empty() && !layout.columns.empty()) continue;
    TextCursor in(item);
    const std::string_view name = in.take_while([](char c) { return c != ':'; });
    Column column = in.take(':') ? take_column_size(in) : Column{.width = 20};
    column.suffix = in.rest();
    const Status added =
        add_column(layout, column, fields, field_by_name(fields, name), subject, name);
    if (!added.ok()) return added.error();
  }
  return layout;
}

std::string format_record(std::string_view pattern, std::span<const FieldName> fields,
                          const std::function<std::string(std::size_t)>& value_of,
                          bool on_one_line) {
  std::vector<std::string> lines;
  for (const std::string_view source : split(pattern, '\n')) {
    TextCursor in(source);
    const bool is_optional = in.take('?');
    std::string line;
    std::string value;
    while (!in.at_end()) {
      line += in.take_while([](char c) { return c != '{'; });
      if (!in.take('{')) break;
      value = value_of(*field_by_name(fields, in.take_while([](char c) { return c != '}'; })));
      line += printable(value);
      in.take('}');
    }
    if (!is_optional || !value.empty()) lines.push_back(std::move(line));
  }
  return on_one_line ? joined(lines, " ") + "\n" : joined(lines, "\n   ") + "\n\n";
}

Result<std::vector<SortKey>> parse_sort_keys(std::string_view text,
                                             std::span<const FieldName> fields) {
  std::vector<SortKey> keys;
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (text[i] == ',' || text[i] == '+' || text[i] == '-') continue;
    const std::optional<std::size_t> field = field_by_letter(fields, text.substr(i, 1));
    if (!field) return Error{Code::invalid, std::string("Invalid sort specification: ") + text[i]};
    if (std::ranges::count(keys, *field, &SortKey::field) == 0)
      keys.push_back({*field, i > 0 && text[i - 1] == '-'});
  }
  return keys;
}

std::vector<std::size_t> sorted_rows(
    std::size_t count, const std::vector<SortKey>& keys,
    const std::function<std::string(std::size_t, std::size_t)>& value_of) {
  std::vector<std::size_t> order(count);
  std::iota(order.begin(), order.end(), std::size_t{0});
  std::vector<std::pair<std::uint64_t, std::string>> values(count);
  for (auto key = keys.rbegin(); key != keys.rend(); ++key) {
    for (std::size_t row = 0; row < count; ++row) {
      values[row].second = value_of(row, key->field);
      values[row].first = number_in<std::uint64_t>(values[row].second).value_or(UINT64_MAX);
    }
    std::stable_sort(order.begin(), order.end(), [&](std::size_t a, std::size_t b) {
      return key->descends ? values[b] < values[a] : values[a] < values[b];
    });
  }
  return order;
}

std::string format_timestamp(Instant at, bool is_in_words) {
  const std::time_t time = at.since_epoch_ms / 1000;
  std::tm parts{};
  std::array<char, 64> text{};
  if (::localtime_r(&time, &parts) == nullptr) return "Unknown";
  return {text.data(), std::strftime(text.data(), text.size(),
                                     is_in_words ? "%a %b %d %T %Y" : "%FT%T", &parts)};
}

std::string long_listing_date() { return format_timestamp(posix::wall_clock(), true) + "\n"; }

}  // namespace gpl::slurm_commands
