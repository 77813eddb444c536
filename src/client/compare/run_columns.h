#pragma once

#include <string>
#include <vector>

#include "gpl/client/comparison.h"

namespace gpl::client {

/// Returns the columns to show, in order and with their names. The column to sort by is among them
/// even if all runs agree on it. Code::invalid if there are too many cells.
Result<std::vector<ComparisonColumn>> make_run_columns(const std::vector<ComparedRun>& runs,
                                                       const ComparisonOptions& options);

/// A name that always selects the column, such as "value.lr".
std::string qualified_name(const ComparisonColumn& column);

/// "succeeded", "failed (3)", "running" or "waiting".
std::string format_run_state(const ComparedRun& run);

}  // namespace gpl::client
