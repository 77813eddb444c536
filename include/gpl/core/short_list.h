#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/text.h"

namespace gpl {

/// Formats a list of any length for a message: "a, b and c", or "a, b, c and 12 more (HINT)". Long
/// names reduce the number shown. `hint` names the command that prints the complete list.
inline std::string short_list(const std::vector<std::string>& names, std::string_view hint = "",
                              std::size_t max_names = 5) {
  constexpr std::size_t max_bytes = 160;
  std::vector<std::string> shown;
  std::size_t bytes = 0;
  for (const std::string& name : names) {
    bytes += name.size();
    if (!shown.empty() && (shown.size() >= max_names || bytes > max_bytes)) break;
    shown.push_back(name);
  }
  if (shown.size() < names.size())
    shown.push_back(std::to_string(names.size() - shown.size()) + " more" +
                    (hint.empty() ? "" : " (" + std::string(hint) + ")"));
  return in_words(shown);
}

}  // namespace gpl
