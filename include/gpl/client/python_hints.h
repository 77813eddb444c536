#pragma once

#include <string>
#include <string_view>

#include "gpl/core/job.h"

namespace gpl::client {

/// Returns advice for a failed job whose last output shows a debugger without a terminal, or a
/// missing module that is on the caller's PYTHONPATH. Returns "" otherwise.
std::string python_failure_hint(std::string_view output, const JobSpec& spec);

/// Replaces the job's directory by `directory` in the frames of Python tracebacks, if the file
/// exists there. Returns whether `text` has changed.
bool localize_tracebacks(std::string& text, const std::string& directory);

}  // namespace gpl::client
