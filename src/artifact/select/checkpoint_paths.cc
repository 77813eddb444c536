#include "gpl/artifact/checkpoint_paths.h"

#include <optional>
#include <utility>

#include "gpl/artifact/path_patterns.h"
#include "gpl/artifact/placed_entries.h"
#include "gpl/core/job_paths.h"

namespace gpl::artifact {

bool covers(const CheckpointWish& checkpoint, const std::string& path) {
  if (!*checkpoint.is_pattern) return is_at_or_below(path, checkpoint.folder);
  if (is_scaffolding(path) || is_at_or_below(path, ".gpl")) return false;
  if (checkpoint.folder == "." || is_at_or_below(path, checkpoint.folder)) return true;
  // Callers test many paths in a row.
  thread_local std::optional<std::pair<std::string, PathPatterns>> compiled;
  if (!compiled || compiled->first != checkpoint.folder)
    compiled.emplace(checkpoint.folder, PathPatterns({checkpoint.folder}));
  return compiled->second.matches(path);
}

std::string root_of(const CheckpointWish& checkpoint, const JobLayout& layout) {
  if (!*checkpoint.is_pattern) return checkpoint.folder;
  const PathPatterns pattern({checkpoint.folder});
  if (!pattern.literal_paths().empty()) return stored_path(pattern.literal_paths().front());
  const std::size_t level =
      checkpoint.folder == "." ? layout.project_levels : split_level(checkpoint.folder).level;
  return level == 0 ? "." : stored_path(level, "");
}

}  // namespace gpl::artifact
