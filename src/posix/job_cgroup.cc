#include "gpl/posix/job_cgroup.h"

#include "gpl/core/text.h"

namespace gpl::posix {

std::optional<std::string> parse_delegated_cgroup(std::string_view text) {
  for (const std::string_view line : split(text, '\n'))
    if (line.starts_with("0::/") && line.ends_with("/gpl-supervisor") &&
        line.find("/../") == std::string_view::npos &&
        line.find("/gpl-worker") == std::string_view::npos)
      return std::string(line.substr(3, line.rfind('/') - 3));
  return std::nullopt;
}

}  // namespace gpl::posix
