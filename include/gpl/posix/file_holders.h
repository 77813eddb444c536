#pragma once

#include <optional>
#include <string>

namespace gpl::posix {

/// Whether a process of any account has this file of the caller open for writing. Only Linux can
/// tell, and only if it grants leases.
std::optional<bool> is_open_for_writing(int at, const std::string& path);

}  // namespace gpl::posix
