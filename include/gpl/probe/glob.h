#pragma once

#include <fnmatch.h>

#include <string>
#include <string_view>

namespace gpl::probe {

/// Whether a shell pattern matches the whole name. Slashes, dots and backslashes are not special.
inline bool matches(std::string_view glob, std::string_view name) {
  return ::fnmatch(std::string(glob).c_str(), std::string(name).c_str(), FNM_NOESCAPE) == 0;
}

}  // namespace gpl::probe
