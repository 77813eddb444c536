#include "jobspec/grid_axis.h"

#include <algorithm>
#include <utility>

#include "gpl/cli/user_files.h"
#include "gpl/core/text.h"
#include "gpl/views/table_reader.h"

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

/// Returns the text with the commas inside brackets and quotes escaped, or nothing if there are
/// none.
std::optional<std::string> escape_bracketed_commas(std::string_view text) {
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
  return depth == 0 && !is_quoted && escaped != text ? std::optional(escaped) : std::nullopt;
}

/// Returns what keeps a record from being a task, or "".
std::string problem_of_row(const views::TableRecord& record,
                           const std::vector<std::string>& names) {
  constexpr std::size_t max_row_bytes = 65536;
  std::size_t bytes = 0;
  for (std::size_t i = 0; i < names.size(); ++i) {
    if (i == record.fields.size() || record.fields[i].column != i)
      return "has no value for " + in_quotes(names[i]);
    if (record.fields[i].text.find('\0') != std::string::npos)
      return "has a NUL character, which cannot be passed to a command";
    bytes += record.fields[i].text.size();
  }
  return bytes > max_row_bytes ? "has more than " + counted(max_row_bytes, "byte") : "";
}

bool has_invalid_utf8(const std::string& text) {
  return std::ranges::any_of(text, [](char c) { return static_cast<unsigned char>(c) > 127; }) &&
         std::ranges::count(printable(text), '?') != std::ranges::count(text, '?');
}

}  // namespace

Result<GridAxis> parse_grid_axis(std::string_view text, std::vector<std::string>& warnings) {
  TextCursor cursor(text);
  const std::string name(trimmed(cursor.take_while([](char c) { return c != '='; })));
  if (!cursor.take('=') || cursor.at_end())
    return Error{Code::invalid, in_quotes(text) +
                                    " has no values. Write a list such as lr=0.1,0.01, or a range "
                                    "such as seed=1:10"};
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
    if (range.value().count == 1 && views::table_number(value.substr(0, value.find(':'))) !=
                                        views::table_number(split(value, ':')[1]))
      warnings.push_back("--grid " + printable(name) + ": " + in_quotes(value) +
                         " has only one value, because it means START:STOP:STEP. For several, "
                         "list them with commas, or use a smaller step");
    if (axis.values.empty() && cursor.at_end()) return GridAxis{{name}, {}, range.value()};
    if (axis.values.size() + range.value().count > Grid::max_bytes)
      return Error{Code::invalid, "the range " + in_quotes(value) +
                                      " is too long to be part of a list. Use it alone"};
    for (std::uint64_t i = 0; i < range.value().count; ++i)
      axis.values.push_back(range_value(range.value(), i));
  } while (cursor.take(','));
  const auto padded = std::ranges::find_if(
      axis.values, [](const std::string& value) { return trimmed(value) != value; });
  if (const std::optional<std::string> escaped = escape_bracketed_commas(text))
    warnings.push_back(
        "--grid " + printable(name) + " has " + counted(axis.values.size(), "value") +
        ", because commas also separate values inside brackets and quotes. Omit those, or to keep "
        "each list whole, write " +
        (text.size() <= max_quoted_bytes ? printable(shell_words({*escaped}))
                                         : "\\, for its commas"));
  else if (padded != axis.values.end())
    warnings.push_back("--grid " + printable(name) + ": the spaces in " + in_quotes(*padded) +
                       " are part of the value");
  return axis;
}

Result<GridAxis> read_grid_file(const std::string& path, std::string_view command,
                                std::vector<std::string>& warnings) {
  constexpr std::size_t max_file_bytes = std::size_t{64} << 20U;
  const std::string prefix = (path == "-" ? "standard input" : printable(path)) + ": ";
  Result<std::string> text = cli::read_text_file(path, max_file_bytes);
  if (!text.ok()) return text.error();
  GridAxis axis;
  std::string problem;
  std::vector<std::size_t> with_other_encoding;
  const std::size_t max_values = text.value().size();
  const auto add_row = [&](const views::Table& whole, views::TableRecord& record) {
    if (!problem.empty()) return;
    problem = problem_of_row(record, whole.columns);
    if (!problem.empty()) {
      problem.insert(0, cli::format_line_numbers({record.line}) + " ");
      return;
    }
    if (std::ranges::any_of(record.fields, has_invalid_utf8, &views::TableField::text))
      with_other_encoding.push_back(record.line);
    axis.values.reserve(std::min(whole.record_count * whole.columns.size(), max_values));
    for (views::TableField& field : record.fields) axis.values.push_back(std::move(field.text));
  };
  const Result<views::Table> table = views::read_table(
      std::move(text).value(),
      {.flattens = false, .max_columns = Grid::max_parameters, .max_records = most_tasks}, add_row);
  if (!table.ok()) return Error{Code::invalid, prefix + table.error().message};
  if (table.value().record_count == 0)
    return Error{Code::invalid,
                 prefix + "there are no rows of values, so there are no tasks to run"};
  axis.names = table.value().columns;
  const auto is_used = [&](const std::string& name) {
    return !name.empty() && !is_digit(name[0]) && has_placeholder(command, name);
  };
  const std::vector<std::string>& titles = table.value().title_cells;
  if (const auto name = std::ranges::find_if(titles, is_used);
      name != titles.end() && std::ranges::none_of(axis.names, is_used))
    return Error{Code::invalid,
                 prefix + "the header with " + in_quotes(*name) +
                     " does not match the rows below it. Quote values that contain the delimiter"};
  if (!problem.empty()) return Error{Code::invalid, prefix + problem};
  for (const std::string& note : table.value().notes) warnings.push_back(prefix + note);
  const auto is_list = [](const std::string& value) { return value.starts_with('['); };
  if (table.value().record_count == 1 && table.value().is_json &&
      std::ranges::any_of(axis.values, is_list))
    warnings.push_back(prefix +
                       "it is one task, whose values are whole lists. For every "
                       "combination, write --grid NAME=A,B for each parameter");
  if (!with_other_encoding.empty())
    warnings.push_back(prefix + "bytes that are not UTF-8 are passed unchanged (" +
                       cli::format_line_numbers(with_other_encoding) + ")");
  return axis;
}

}  // namespace gpl::jobspec
