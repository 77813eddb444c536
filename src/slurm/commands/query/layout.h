#pragma once

#include <cstddef>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/result.h"
#include "gpl/core/time.h"

/// Slurm's format strings. A field is identified by its index in the caller's table.
namespace gpl::slurm_commands {

inline constexpr std::size_t max_column_width = 10'000;

struct FieldName {
  char letter = 0;              ///< for --format and --sort; 0: none
  std::string_view names = {};  ///< for --Format: lowercase, separated by spaces
  std::string_view header = {};
  bool overflows = false;  ///< a value is never cut to the width
};

template <class Table>
std::vector<FieldName> field_names(const Table& table) {
  std::vector<FieldName> names;
  names.reserve(std::size(table));
  for (const auto& field : table) names.push_back(field.name);
  return names;
}

struct Column {
  std::size_t field = 0;
  std::string_view header = {};
  std::size_t width = 0;  ///< in characters; 0: that of the value
  bool aligns_right = false;
  bool overflows = false;
  std::string suffix = {};
};

struct Layout {
  std::string prefix = {};
  std::vector<Column> columns = {};
  bool marks_cuts = false;  ///< a value that was cut ends in +

  std::string header() const;
  /// Returns one line, in which the values cannot control a terminal.
  std::string line(const std::function<std::string(std::size_t field)>& value_of) const;
};

/// Parses text with %[.][WIDTH]LETTER. Errors call the format `subject`: "job" or "node".
Result<Layout> parse_short_format(std::string_view text, std::span<const FieldName> fields,
                                  std::string_view subject);
/// Parses NAME[:[.][WIDTH][SUFFIX]],...
Result<Layout> parse_long_format(std::string_view text, std::span<const FieldName> fields,
                                 std::string_view subject);
/// Replaces each {NAME}. A line is omitted if it starts with ? and its last value is empty.
std::string format_record(std::string_view pattern, std::span<const FieldName> fields,
                          const std::function<std::string(std::size_t field)>& value_of,
                          bool on_one_line);

struct SortKey {
  std::size_t field = 0;
  bool descends = false;
};
/// Parses [+|-]LETTER,...
Result<std::vector<SortKey>> parse_sort_keys(std::string_view text,
                                             std::span<const FieldName> fields);
/// Returns the indices of `count` rows in stable order. Values of digits compare as numbers.
std::vector<std::size_t> sorted_rows(
    std::size_t count, const std::vector<SortKey>& keys,
    const std::function<std::string(std::size_t row, std::size_t field)>& value_of);

/// In local time. The default is the form of Slurm's fields.
std::string format_timestamp(Instant at, bool is_in_words = false);
/// The line that precedes the header with --long.
std::string long_listing_date();

}  // namespace gpl::slurm_commands
