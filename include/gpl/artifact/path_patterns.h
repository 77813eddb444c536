#pragma once

#include <memory>
#include <string>
#include <vector>

namespace gpl::artifact {

class Glob;

/// The patterns of `--out` and `gpl get`. They are globs in which `*` stays within a name and `**`
/// crosses directories. A leading `./` and a trailing `/` are ignored, and a pattern that matches a
/// directory matches everything in it.
class PathPatterns {
 public:
  explicit PathPatterns(const std::vector<std::string>& patterns);

  /// Whether any pattern matches the relative path.
  bool matches(const std::string& path) const;
  /// Whether a pattern spells out this path, or one below it, before its first wildcard.
  bool names_literally(const std::string& path) const;
  /// The leading names of each pattern that have no wildcard, if there are any.
  const std::vector<std::string>& literal_paths() const { return literal_paths_; }

 private:
  std::vector<std::shared_ptr<const Glob>> globs_;
  std::vector<std::string> literal_paths_;
  bool matches_all_ = false;
};

}  // namespace gpl::artifact
