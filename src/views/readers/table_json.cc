// JSON libraries reject the NaN that Python writes, and do not keep the spelling of a value. This
// parser finds the structure, and leaves only escapes to the library.
#include <algorithm>
#include <map>
#include <utility>

#include <nlohmann/json.hpp>

#include "gpl/core/text.h"
#include "views/readers/table_formats.h"

namespace gpl::views {
namespace {

/// Most numbers are such, and this is much faster than converting them.
bool is_plain_decimal(std::string_view token) {
  TextCursor cursor(token);
  cursor.take('-');
  if (cursor.take_while(is_digit).empty()) return false;
  if (cursor.take('.')) cursor.take_while(is_digit);
  return cursor.at_end();
}

/// Reads a sequence of objects, or of arrays of objects. A method returns false after an error.
class JsonTableReader {
 public:
  JsonTableReader(std::string_view text, const TableOptions& options, RecordSink on_record)
      : cursor_(text.substr(0, text.find_last_not_of(" \t\n") + 1)),
        options_(options),
        on_record_(std::move(on_record)) {}

  Result<Table> read(std::size_t start) {
    table_.is_json = true;
    const std::string_view title = cursor_.text().substr(0, start);
    cursor_.take(title);
    if (!trimmed(title).empty())
      table_.notes.push_back(at_table_line(line(), "is the first record. Skipped the text above"));
    while (!cursor_.at_end()) {
      record_.line = line();
      if (take('[') ? read_items(']', [this] { return read_record(); }) : read_record()) {
        take(',');
        continue;
      }
      if (!cursor_.at_end()) return table_error(record_.line, problem_);
      if (!options_.allows_cut_end)
        return table_error(record_.line, "is incomplete: the file ends inside a JSON value");
      table_.notes.push_back(at_table_line(record_.line, "is incomplete, and was skipped"));
      table_.columns.resize(complete_columns_);
    }
    return std::move(table_);
  }

 private:
  static constexpr int max_depth = 64;
  static constexpr std::size_t max_key_bytes = 1024;

  std::size_t line() {
    if (counted_ < cursor_.at()) {
      line_ += static_cast<std::size_t>(std::ranges::count(since(counted_), '\n'));
      counted_ = cursor_.at();
    }
    return line_;
  }

  bool take(char c) {
    cursor_.take_while(is_whitespace);
    return cursor_.take(c);
  }

  bool fail(std::string problem) {
    problem_ = std::move(problem);
    return false;
  }

  bool expected(const std::string& what) {
    return fail("is not a valid JSON record: expected " + what +
                (line() == record_.line ? "" : " in line " + std::to_string(line())));
  }

  template <class ReadItem>
  bool read_items(char closer, ReadItem read_item) {
    while (!take(closer)) {
      if (!read_item()) return false;
      if (!take(',')) return take(closer) || expected(std::string("a comma or ") + closer);
    }
    return true;
  }

  bool read_record() {
    const bool is_object = take('{');
    record_.line = line();
    record_.fields.clear();
    if (!is_object) return expected("an object such as {\"lr\": 0.1}");
    if (!read_members("", 1, true)) return false;
    if (!std::ranges::is_sorted(record_.fields, {}, &TableField::column))
      std::ranges::stable_sort(record_.fields, {}, &TableField::column);
    if (const auto twice = std::ranges::adjacent_find(record_.fields, {}, &TableField::column);
        twice != record_.fields.end()) {
      cursor_ = TextCursor(cursor_.text());  // so that this is not taken for a cut end
      return fail("has the key " + in_quotes(table_.columns[twice->column]) + " twice");
    }
    if (record_.fields.empty()) return true;
    if (++table_.record_count > options_.max_records) {
      cursor_ = TextCursor(cursor_.text());
      return fail(format_record_limit(options_));
    }
    on_record_(table_, record_);
    complete_columns_ = table_.columns.size();
    return true;
  }

  bool read_members(const std::string& prefix, int depth, bool stores) {
    return read_items('}', [&] {
      std::string key;
      if (!cursor_.next_is('"')) return expected("a key in double quotes");
      if (!read_string(key)) return false;
      if (!take(':')) return expected("a colon");
      if (stores && prefix.size() + key.size() > max_key_bytes)
        return fail("has a key of more than " + counted(max_key_bytes, "byte"));
      return read_value(prefix + key, depth, stores);
    });
  }

  bool read_string(std::string& text) {
    const std::size_t start = cursor_.at();
    cursor_.take('"');
    do {
      cursor_.take_while([](char c) { return c != '"' && c != '\\' && c != '\n'; });
    } while (cursor_.take("\\\\") || cursor_.take("\\\"") || cursor_.take('\\'));
    if (!cursor_.take('"')) return expected("a closing quote");
    const std::string_view quoted = since(start);
    text = quoted.substr(1, quoted.size() - 2);
    if (text.find('\\') == std::string::npos) return true;
    const auto decoded = nlohmann::ordered_json::parse(quoted, nullptr, false);
    if (!decoded.is_string()) return expected("valid escapes in " + in_quotes(text));
    text = decoded.get<std::string>();
    return true;
  }

  bool read_value(const std::string& key, int depth, bool stores) {
    if (depth > max_depth)
      return fail("is nested more than " + counted(max_depth, "level") + " deep");
    cursor_.take_while(is_whitespace);
    const std::size_t start = cursor_.at();
    if (cursor_.next_is('"')) {
      std::string text;
      return read_string(text) && (!stores || store(key, text, false));
    }
    if (cursor_.take('{')) {
      if (stores && options_.flattens) return read_members(key + ".", depth + 1, true);
      if (!read_members("", depth + 1, false)) return false;
    } else if (cursor_.take('[')) {
      if (!read_items(']', [&] { return read_value("", depth + 1, false); })) return false;
    } else {
      const std::string_view token = cursor_.take_while(
          [](char c) { return is_alphanumeric(c) || c == '.' || c == '-' || c == '+'; });
      if (!is_plain_decimal(token) && token != "true" && token != "false" && token != "null" &&
          !table_number(token))
        return expected(token.empty() ? "a value" : "a value, not " + in_quotes(token));
    }
    return !stores || store(key, since(start), since(start) == "null");
  }

  std::string_view since(std::size_t start) const {
    return cursor_.text().substr(start, cursor_.at() - start);
  }

  bool store(const std::string& key, std::string_view text, bool is_null) {
    const auto [entry, is_new] = columns_.try_emplace(key, table_.columns.size());
    if (is_new) table_.columns.push_back(key);
    if (table_.columns.size() > Table::max_columns)
      return fail("exceeds the limit of " + counted(Table::max_columns, "different key"));
    // A longer record already repeats a key, which is reported at its end.
    if (record_.fields.size() <= Table::max_columns)
      record_.fields.push_back({entry->second, std::string(text), is_null});
    return true;
  }

  TextCursor cursor_;
  TableOptions options_;
  RecordSink on_record_;
  Table table_;
  TableRecord record_;
  std::map<std::string, std::size_t> columns_;
  std::size_t complete_columns_ = 0;  ///< those that complete records have
  std::string problem_;
  std::size_t line_ = 1;
  std::size_t counted_ = 0;  ///< the offset that `line_` refers to
};

}  // namespace

Result<Table> read_json_table(std::string_view text, std::size_t start, const TableOptions& options,
                              const RecordSink& sink) {
  if (!options.checks_first) return JsonTableReader(text, options, sink).read(start);
  Result<Table> table =
      JsonTableReader(text, options, [](const Table&, TableRecord&) {}).read(start);
  if (!table.ok()) return table;
  const auto pass_on = [&](const Table&, TableRecord& record) { sink(table.value(), record); };
  return JsonTableReader(text, options, pass_on).read(start);
}

}  // namespace gpl::views
