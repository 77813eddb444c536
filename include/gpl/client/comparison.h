#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "gpl/client/compared_runs.h"
#include "gpl/core/result.h"
#include "gpl/views/json.h"

/// The table of `gpl compare` and of the web page. gpl-compare(1) describes it.
namespace gpl::client {

struct ComparisonColumn {
  enum class Kind { value, metric, detail };  ///< in the order of the table
  Kind kind = Kind::value;
  std::string key;                      ///< unique within its kind
  std::string name = {};                ///< unique within the table
  std::vector<std::string> cells = {};  ///< one for each run; "": none
};

struct ComparisonOptions {
  std::string metrics = {};  ///< the pattern with which the runs were collected
  std::string sort = {};     ///< a column
  bool is_reversed = false;
  bool has_all_columns = false;
  bool is_found = false;  ///< gpl chose the pattern, so a run may lack the file
};

struct Comparison {
  std::vector<ComparedRun> runs;
  std::vector<ComparisonColumn> columns = {};
  std::vector<std::size_t> order = {};     ///< the rows to show, as positions in `runs`
  std::vector<std::string> problems = {};  ///< reasons why the table or its order may be wrong
  std::vector<std::string> warnings = {};
  bool lacks_sort_column = false;
};

/// Requires that the runs of each job are adjacent. Code::invalid if the table is too large.
Result<Comparison> compare_runs(std::vector<ComparedRun> runs, const ComparisonOptions& options);

/// A cell for people: times have units, and long metrics are rounded. It is not made printable.
std::string format_cell(const ComparisonColumn& column, std::size_t run);

/// Fits the table to a terminal's `width`, if there is one. Uses `sort` and `has_all_columns`.
std::string comparison_text(const Comparison& comparison, const ComparisonOptions& options,
                            std::optional<std::size_t> width, bool has_colour);
/// With `for_terminal`, control characters are escaped.
std::string comparison_csv(const Comparison& comparison, bool for_terminal);
Json comparison_json(const Comparison& comparison);
/// The curves of a run that was collected with points, losses first. Each has a `name`, an `axis`,
/// and `points` of the form [x, y] with x ascending. A y that is not finite is null.
Json series_json(const ComparedRun& run);

}  // namespace gpl::client
