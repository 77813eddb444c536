#include "gpl/client/download_paths.h"

#include <filesystem>

#include "gpl/client/taken_files.h"
#include "gpl/client/upload_check.h"
#include "gpl/core/job_paths.h"

namespace gpl::client {

std::size_t project_levels_above(const std::string& directory) {
  std::error_code failure;
  const std::string real = std::filesystem::canonical(directory, failure);
  if (failure) return 0;
  const std::string top = project_top(real);
  return real.starts_with(top + "/") && !is_home_or_root(top) ? depth_of(real) - depth_of(top) : 0;
}

std::vector<std::string> normalize_typed_patterns(std::vector<std::string> patterns) {
  namespace fs = std::filesystem;
  for (std::string& pattern : patterns) {
    pattern = fs::path(pattern).lexically_normal();
    if (!pattern.starts_with('/')) continue;
    std::error_code ignored;
    const std::string here = fs::current_path(ignored);
    for (const fs::path& path : {fs::path(pattern), fs::weakly_canonical(pattern, ignored)}) {
      const std::string stored = stored_path_at(here, path.native());
      if (split_level(stored).level > project_levels_above(here)) continue;
      pattern = stored.empty() ? "." : relative_path(stored);
      break;
    }
  }
  return patterns;
}

std::string pattern_argument(const std::string& path) {
  return is_above(path) ? relative_path(path) : "./" + path;
}

void rewrite_path(std::string& text, const std::string& path, const std::string& shown) {
  for (std::size_t at = text.find(path); at != std::string::npos;
       at = text.find(path, at + shown.size()))
    text.replace(at, path.size(), shown);
}

}  // namespace gpl::client
