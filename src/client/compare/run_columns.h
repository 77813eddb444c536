#pragma once

#include <string>
#include <vector>

#include "gpl/client/comparison.h"

namespace gpl::client {

/// Follows the name of a history, whose own column has the whole array.
inline constexpr std::string_view last_suffix = ".last";

/// Whether `--sort` with this argument uses the last, lowest or highest value of the metric.
bool sorts_by_metric(std::string_view sort, std::string_view metric);

/// Returns the columns to show, in order and with their names. The column to sort by is among them
/// even if all runs agree on it. Code::invalid if there are too many cells.
Result<std::vector<ComparisonColumn>> make_run_columns(const std::vector<ComparedRun>& runs,
                                                       const ComparisonOptions& options);

/// A name that always selects the column, such as "value.lr".
std::string qualified_name(const ComparisonColumn& column);

/// "succeeded", "failed (3)", "running" or "waiting".
std::string format_run_state(const ComparedRun& run);

}  // namespace gpl::client
