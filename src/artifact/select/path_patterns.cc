#include "gpl/artifact/path_patterns.h"

#include <algorithm>
#include <cstddef>
#include <string_view>

#include "artifact/select/ignore.h"
#include "gpl/core/job_paths.h"

namespace gpl::artifact {

PathPatterns::PathPatterns(const std::vector<std::string>& patterns) {
  for (std::string_view pattern : patterns) {
    while (pattern.starts_with("./")) pattern.remove_prefix(2);
    while (pattern.ends_with('/')) pattern.remove_suffix(1);
    const auto [level, rest] = split_level(pattern);
    if (rest.empty() || rest == ".") {
      whole_levels_ = std::max(whole_levels_, level + 1);
      continue;
    }
    globs_.emplace_back(level, std::make_shared<const Glob>(rest));
    const std::size_t wildcard = rest.find_first_of("*?[\\");
    const std::size_t end =
        wildcard == std::string_view::npos ? rest.size() : rest.rfind('/', wildcard);
    if (end != std::string_view::npos)
      literal_paths_.push_back(relative_path(stored_path(level, rest.substr(0, end))));
  }
}

bool PathPatterns::names_literally(const std::string& path) const {
  const std::string start = relative_path(path) + "/";
  return std::ranges::any_of(literal_paths_, [&](const std::string& literal) {
    return (literal + "/").starts_with(start);
  });
}

bool PathPatterns::matches(const std::string& path) const {
  const auto [level, rest] = split_level(path);
  for (const auto& [glob_level, glob] : globs_)
    for (std::size_t end = 0; glob_level == level && end != std::string::npos;) {
      end = rest.find('/', end + 1);
      if (glob->matches(rest.substr(0, end))) return true;
    }
  return level < whole_levels_;
}

}  // namespace gpl::artifact
