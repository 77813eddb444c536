#pragma once

#include <string>

#include "client/environments/uv_selection.h"

namespace gpl::client {

/// Asks uv what `uv run` would change in the environment. If uv does not answer, this is
/// `compare_with_lock`. No program below the directory `untrusted` is started.
LockComparison compare_as_uv_run(const UvProject& project, const probe::LocalPython& python,
                                 const std::string& untrusted, const UvRunOptions& run);

}  // namespace gpl::client
