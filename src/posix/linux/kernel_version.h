#pragma once

#include <sys/utsname.h>

#include <string_view>
#include <utility>
#include <vector>

#include "gpl/core/text.h"

namespace gpl::posix {

/// For behaviour that cannot be probed.
inline bool is_kernel_at_least(int version, int patch_level) {
  utsname system{};
  if (::uname(&system) != 0) return false;
  const std::vector<std::string_view> parts = split(system.release, '.');
  return parts.size() >= 2 &&
         std::pair(number_in<int>(parts[0]).value_or(0), number_in<int>(parts[1]).value_or(0)) >=
             std::pair(version, patch_level);
}

}  // namespace gpl::posix
