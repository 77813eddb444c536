#pragma once

#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/result.h"

namespace gpl::cli {

/// One option of a command: parsing, --help and the shell completions all come from these rows.
struct OptionRow {  // NOLINT(clang-analyzer-optin.performance.Padding): rows are read as tables
  enum class Kind {
    flag,
    value,           ///< the last one given counts
    list,            ///< may be repeated
    optional_value,  ///< may be given without one: "" then
    later_flag,      ///< named by the design, refused until a version has it
    unavailable,  ///< an option of other kinds of job. It is not listed; `help` is the alternative
  };
  std::string_view name;  ///< without the dashes
  Kind kind = Kind::flag;
  std::string_view value;  ///< what stands for it in --help: "PATH"
  std::string_view group;
  std::string_view help;        ///< --help wraps it; the shell completions show its first sentence
  char letter = 0;              ///< its short form
  std::string_view brief = {};  ///< its line in -h. If any row has one, -h lists only those
};

using Kind = OptionRow::Kind;

/// The words of a command line, taken apart.
struct ParsedOptions {
  std::map<std::string, std::vector<std::string>, std::less<>> values;  ///< a flag has none
  std::vector<std::string> rest;  ///< the words that are no options

  bool has(std::string_view name) const { return values.contains(name); }
  /// The last value of an option, "" when it was not given.
  std::string last(std::string_view name) const;
  std::vector<std::string> all(std::string_view name) const;
  /// Appends the options of `more`, which therefore take precedence. `rest` is not changed.
  void add(const ParsedOptions& more);
};

/// The rows of a command and, behind all that do not say where to ask, --json and --help.
std::vector<OptionRow> with_help(std::span<const OptionRow> table);

/// Where options may stand.
enum class OptionPlace {
  anywhere,       ///< until a `--`, which is dropped
  before_dashes,  ///< the same, but `rest` keeps the `--`
  before_words    ///< all from the first other word on, or from a `--`, is `rest`
};

/// Takes `words` apart, by these rows and --help. Code::invalid names an unknown option with the
/// nearest known one, or an option without its value; Code::unsupported an option that a later
/// version has.
Result<ParsedOptions> parse_options(std::span<const OptionRow> table,
                                    const std::vector<std::string>& words,
                                    OptionPlace place = OptionPlace::anywhere);

/// The options of `table` that exist, and --help, by group, aligned: the second half of a --help
/// page.
std::string describe_options(std::span<const OptionRow> options);

/// The options for -h, with one line each. Returns at most `max_lines` lines.
std::string summarize_options(std::span<const OptionRow> options, std::size_t max_lines);

/// Returns the suffix of a usage error that refers to the help of `command`.
std::string help_hint(const std::string& command);

}  // namespace gpl::cli
