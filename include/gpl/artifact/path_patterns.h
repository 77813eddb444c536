#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace gpl::artifact {

class Glob;

/// The patterns of `--out` and `gpl get`. They are globs in which `*` stays within a name and `**`
/// crosses directories. A leading `./` and a trailing `/` are ignored, and a pattern that matches a
/// directory matches everything in it.
///
/// Patterns and paths may be in the relative or the stored form (job_paths.h). A pattern matches
/// only paths of its own level, except that `..` or `../..` alone also matches all lower levels.
class PathPatterns {
 public:
  explicit PathPatterns(const std::vector<std::string>& patterns);

  /// Whether any pattern matches the path.
  bool matches(const std::string& path) const;
  /// Whether a pattern spells out this path, or one below it, before its first wildcard.
  bool names_literally(const std::string& path) const;
  /// The leading names of each pattern that have no wildcard, if there are any, in the relative
  /// form.
  const std::vector<std::string>& literal_paths() const { return literal_paths_; }

 private:
  std::vector<std::pair<std::size_t, std::shared_ptr<const Glob>>> globs_;  ///< with their levels
  std::vector<std::string> literal_paths_;
  std::size_t whole_levels_ = 0;  ///< every path of a lower level matches
};

}  // namespace gpl::artifact
