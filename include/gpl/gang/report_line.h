#pragma once

#include <cstdio>
#include <string_view>

#include "gpl/core/text.h"

namespace gpl::gang {

/// Prints one of gpl's own lines to stderr. It may quote job output and host names.
inline void report_line(std::string_view line) {
  std::fprintf(stderr, "gpl: %s\n", printable(line).c_str());
}

}  // namespace gpl::gang
