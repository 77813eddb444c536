#pragma once

#include <set>
#include <string>
#include <vector>

#include "gpl/artifact/entry.h"

namespace gpl::artifact {

/// The virtual, conda and pixi environments that a job has built, except those that a pattern names
/// literally. They work only where they were built, and would replace the user's own.
class UnnamedEnvironments {
 public:
  UnnamedEnvironments(const std::vector<Entry>& output_files,
                      const std::vector<std::string>& patterns);

  /// Returns the directory of the environment that has this file, or "".
  std::string root_of(const std::string& path) const;
  bool contains(const std::string& path) const { return !root_of(path).empty(); }
  /// Their directories. None is inside another.
  const std::set<std::string>& roots() const { return roots_; }

 private:
  std::set<std::string> roots_;
};

}  // namespace gpl::artifact
