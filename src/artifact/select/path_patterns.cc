#include "gpl/artifact/path_patterns.h"

#include <algorithm>
#include <cstddef>
#include <string_view>

#include "artifact/select/ignore.h"

namespace gpl::artifact {

PathPatterns::PathPatterns(const std::vector<std::string>& patterns) {
  for (std::string_view pattern : patterns) {
    while (pattern.starts_with("./")) pattern.remove_prefix(2);
    while (pattern.ends_with('/')) pattern.remove_suffix(1);
    if (pattern.empty() || pattern == ".") {
      matches_all_ = true;
      continue;
    }
    globs_.push_back(std::make_shared<const Glob>(pattern));
    const std::size_t wildcard = pattern.find_first_of("*?[\\");
    if (wildcard == std::string_view::npos)
      literal_paths_.emplace_back(pattern);
    else if (const std::size_t slash = pattern.rfind('/', wildcard);
             slash != std::string_view::npos)
      literal_paths_.emplace_back(pattern.substr(0, slash));
  }
}

bool PathPatterns::names_literally(const std::string& path) const {
  return std::ranges::any_of(literal_paths_, [&](const std::string& literal) {
    return (literal + "/").starts_with(path + "/");
  });
}

bool PathPatterns::matches(const std::string& path) const {
  for (const auto& glob : globs_)
    for (std::size_t end = 0; end != std::string::npos;) {
      end = path.find('/', end + 1);
      if (glob->matches(std::string_view(path).substr(0, end))) return true;
    }
  return matches_all_;
}

}  // namespace gpl::artifact
