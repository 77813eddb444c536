#pragma once

#include <utility>

#include "gpl/core/job_shape.h"

/// Shared by the files that parse and validate the parts of a job.
namespace gpl {

inline Error invalid_job(std::string message) { return Error{Code::invalid, std::move(message)}; }
inline std::string quoted_word(std::string_view text) { return "'" + std::string(text) + "'"; }
/// Quotes the text up to its first NUL byte.
inline std::string before_nul(std::string_view text) {
  return quoted_word(text.substr(0, text.find('\0')));
}

/// Parses "7" or "3-9".
std::optional<std::pair<std::uint64_t, std::uint64_t>> parse_numbers(std::string_view text);

Status validate_env(const std::vector<EnvironmentVariable>& env);
Status validate_shape(const JobShape& shape);

}  // namespace gpl
