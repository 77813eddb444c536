#include "jobspec/grid_axis.h"

#include <algorithm>
#include <utility>

#include "gpl/core/text.h"
#include "gpl/views/table_reader.h"
#include "jobspec/grid_cells.h"

namespace gpl::jobspec {
namespace {

constexpr std::size_t max_quoted_bytes = 120;

/// `digits` divided by 10 to the power of `decimals`.
struct WrittenDecimal {
  std::string digits;  ///< with their sign
  int decimals = 0;
  std::size_t width = 0;  ///< of the integer part, if that has a leading zero
};

std::optional<WrittenDecimal> parse_decimal(std::string_view text) {
  TextCursor cursor(text);
  WrittenDecimal number{cursor.take('-') ? "-" : ""};
  const std::string_view whole = cursor.take_while(is_digit);
  const std::string_view fraction = cursor.take('.') ? cursor.take_while(is_digit) : "";
  std::optional<std::int16_t> exponent = 0;
  if (cursor.take('e') || cursor.take('E')) {
    cursor.take('+');
    exponent = number_in<std::int16_t>(cursor.rest());
  } else if (!cursor.at_end()) {
    return std::nullopt;
  }
  if (!exponent || whole.size() + fraction.size() == 0) return std::nullopt;
  number.digits.append(whole).append(fraction);
  number.decimals = static_cast<int>(fraction.size()) - *exponent;
  number.width = whole.starts_with('0') ? whole.size() : 0;
  return number;
}

/// Returns the start, stop and step, or none if the text is not a range.
std::vector<WrittenDecimal> split_range(std::string_view text) {
  std::vector<std::string_view> parts = split(trimmed(text), ':');
  if (parts.size() == 2) parts.emplace_back("1");
  std::vector<WrittenDecimal> numbers;
  for (const std::string_view part : parts) {
    std::optional<WrittenDecimal> number = parse_decimal(part);
    if (!number || parts.size() != 3) return {};
    numbers.push_back(*std::move(number));
  }
  return numbers;
}

Result<GridRange> make_range(std::string_view text, const std::vector<WrittenDecimal>& numbers) {
  const auto invalid = [&](const std::string& reason) {
    return Error{Code::invalid, "the range " + in_quotes(text) + " " + reason +
                                    ". Write START:STOP[:STEP], or '\\:' for a colon in a value"};
  };
  const int decimals = std::max({0, numbers[0].decimals, numbers[1].decimals, numbers[2].decimals});
  std::vector<std::int64_t> scaled;
  for (const WrittenDecimal& number : numbers) {
    const auto value = number_in<std::int64_t>(
        number.digits + std::string(static_cast<std::size_t>(decimals - number.decimals), '0'));
    if (!value || *value > GridRange::max_magnitude || *value < -GridRange::max_magnitude ||
        std::max(static_cast<std::size_t>(decimals), number.width) > GridRange::max_digits)
      return invalid("needs more than " + counted(GridRange::max_digits, "digit"));
    scaled.push_back(*value);
  }
  const std::int64_t distance = scaled[1] - scaled[0];
  const std::int64_t step = scaled[2];
  if (decimals > 0 && std::ranges::count(text, ':') == 1) return invalid("needs a step");
  if (step == 0) return invalid("has a step of 0");
  if (distance != 0 && (distance < 0) != (step < 0)) return invalid("is empty");
  return GridRange{scaled[0], step, static_cast<std::uint64_t>(distance / step) + 1,
                   static_cast<std::uint32_t>(decimals),
                   static_cast<std::uint32_t>(numbers[0].width)};
}

/// Takes the text before the next comma, and resolves its escapes.
std::string take_grid_value(TextCursor& cursor) {
  std::string value;
  while (true) {
    value += cursor.take_while([](char c) { return c != ',' && c != '\\'; });
    if (!cursor.take('\\')) return value;
    const std::string_view escaped =
        cursor.take_while([](char c) { return c == ',' || c == ':' || c == '\\'; }, 1);
    value += escaped.empty() ? "\\" : escaped;
  }
}

/// Returns the text with the commas inside brackets and quotes escaped.
std::string escape_bracketed_commas(std::string_view text) {
  std::string escaped;
  int depth = 0;
  bool is_quoted = false;
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '\\' && i + 1 < text.size()) {
      escaped += text.substr(i++, 2);
      continue;
    }
    if (std::string_view("[({").find(text[i]) != text.npos) ++depth;
    if (std::string_view("])}").find(text[i]) != text.npos && depth > 0) --depth;
    if (text[i] == '"') is_quoted = !is_quoted;
    if (text[i] == ',' && (depth > 0 || is_quoted)) escaped += '\\';
    escaped += text[i];
  }
  return escaped;
}

/// Returns why the values are probably not the intended ones and how to write those, or "".
std::string doubt_of_list(std::string_view text, const std::vector<std::string>& values) {
  if (const std::string escaped = escape_bracketed_commas(text); escaped != text)
    return "commas also separate values inside brackets and quotes. Omit those, or to keep each "
           "list whole, write " +
           (text.size() <= max_quoted_bytes ? printable(shell_words({escaped}))
                                            : "\\, for its commas");
  for (const std::string& value : values) {
    if (trimmed(value) != value)
      return in_quotes(value) + " starts or ends with a space. Remove it";
    if (has_unexpanded_variable(value))
      return in_quotes(value) + " is not expanded. Write $NAME or $HOME in double quotes";
  }
  return "";
}

}  // namespace

std::string_view name_of_grid_axis(std::string_view text) {
  const std::string_view name = text.substr(0, text.find('='));
  return trimmed(name.substr(0, name.size() - (name.ends_with(':') ? 1 : 0)));
}

Result<GridAxis> parse_grid_axis(std::string_view text) {
  TextCursor cursor(text);
  const std::string name(name_of_grid_axis(text));
  const bool is_literal = cursor.take_while([](char c) { return c != '='; }).ends_with(':');
  if (!cursor.take('=') || cursor.at_end())
    return Error{Code::invalid, in_quotes(text) +
                                    " has no values. Write a list such as lr=0.1,0.01, or a range "
                                    "such as seed=1:10"};
  const auto ambiguous = [&](const std::string& doubt) {
    return Error{Code::invalid, printable(name) + ": " + doubt +
                                    ". To take the values as they are, write " + printable(name) +
                                    ":=VALUES"};
  };
  GridAxis axis{{name}};
  do {
    const std::size_t start = cursor.at();
    std::string value = take_grid_value(cursor);
    const std::vector<WrittenDecimal> numbers =
        split_range(text.substr(start, cursor.at() - start));
    if (numbers.empty()) {
      axis.values.push_back(std::move(value));
      continue;
    }
    const Result<GridRange> range = make_range(value, numbers);
    if (!range.ok()) return range.error();
    if (!is_literal && range.value().count == 1 &&
        views::table_number(split(trimmed(value), ':')[0]) !=
            views::table_number(split(trimmed(value), ':')[1]))
      return ambiguous(in_quotes(value) +
                       " has only one value, because it means START:STOP:STEP. List the values "
                       "with commas, use a smaller step, or write \\: for a colon");
    if (axis.values.empty() && cursor.at_end()) return GridAxis{{name}, {}, range.value()};
    if (axis.values.size() + range.value().count > Grid::max_bytes)
      return Error{Code::invalid, "the range " + in_quotes(value) +
                                      " is too long to be part of a list. Use it alone"};
    for (std::uint64_t i = 0; i < range.value().count; ++i)
      axis.values.push_back(range_value(range.value(), i));
  } while (cursor.take(','));
  if (const std::string doubt = is_literal ? "" : doubt_of_list(text, axis.values); !doubt.empty())
    return ambiguous(doubt);
  return axis;
}

}  // namespace gpl::jobspec
