#pragma once

#include <string>

#include "gpl/client/session.h"
#include "gpl/core/id.h"
#include "gpl/core/result.h"

namespace gpl::client {

/// Returns the unified diff between the directories that two jobs were submitted with, without
/// their `--data`. The text is safe to print on a terminal, and empty if nothing differs. Fails if
/// a source has expired or may not be read, or if neither git nor diff is installed.
Result<std::string> diff_sources(Session& session, JobId from, JobId to);

}  // namespace gpl::client
