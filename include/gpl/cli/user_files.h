#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "gpl/core/result.h"

namespace gpl::cli {

/// Reads a file, or standard input for "-", through `decode_text`. It must be smaller than
/// `max_bytes`. Errors name the file.
Result<std::string> read_text_file(const std::string& path, std::size_t max_bytes);

/// Returns the first 64 KiB of a regular file, and "" for anything else.
std::string read_file_head(const std::string& path);

/// Replaces a leading ~/ with the home directory, unless a file of that literal name exists.
std::string expand_home(const std::string& path);

/// Returns "line 3", "lines 3 and 7" or "lines 1, 2, 3, 4, 5 and 9 more". Requires at least one.
std::string format_line_numbers(const std::vector<std::size_t>& numbers);

}  // namespace gpl::cli
