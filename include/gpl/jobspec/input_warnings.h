#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/job.h"

namespace gpl::jobspec {

/// Warns if `text`, the value of `option`, is a number without a unit and below 1 MiB. Such a
/// number counts bytes, but other schedulers read it as megabytes. Warns once for each value.
void warn_if_size_lacks_unit(const std::string& option, const std::string& text);

/// Prints a warning unless this process has printed it before. A Python program parses its options
/// again for each function call.
void warn_once(const std::string& warning);

/// Refuses --env entries that name a file, or have a space in the name.
Status check_variable_names(const std::vector<std::string>& entries);

/// Refuses a list with more lines than a job has tasks. Call it before the text is split, which
/// takes far more memory.
Status check_line_count(const std::string& file, std::string_view text);

/// Warns about rules in ./.gplignore that are written as Windows or shell paths, and match nothing.
void warn_of_ignore_file();

}  // namespace gpl::jobspec
