#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/result.h"

namespace gpl::slurm {

inline constexpr std::size_t max_listed_hosts = 65536;
inline constexpr std::size_t max_host_name_bytes = 253;

/// Expands "n[01-03,7],login" in order, with duplicates. A name may have several pairs of brackets.
/// Commas and whitespace separate names. Code::invalid for bad syntax, and beyond the limits above.
Result<std::vector<std::string>> expand_host_list(std::string_view text);

/// The reverse. It joins neighbours that differ only in a final number, and keeps the order.
std::string compress_host_list(const std::vector<std::string>& names);

}  // namespace gpl::slurm
