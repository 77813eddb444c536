#pragma once

#include <string>
#include <vector>

#include "gpl/client/fetch.h"

namespace gpl::client {

/// The files that a job was submitted with.
struct JobSource {
  JobFiles files;
  std::vector<std::string> data;  ///< the paths that `--data` added, in the relative form

  /// Returns the `--data`, `.git` or file of gpl that contains the path, or "" for the user's code.
  std::string addition_at(const std::string& path) const;
  /// Whether the patterns, if any, match the path. An addition must be named without wildcards.
  /// Without patterns, only the submitted directory is selected.
  bool selects(const std::vector<std::string>& patterns, const std::string& path) const;
  /// Adds the repository at the project's top if a pattern is `.git`.
  std::vector<std::string> with_project_git(std::vector<std::string> patterns) const;
  /// Returns the pattern that also selects the code above the submitted directory, or "" if there
  /// is none.
  std::string project_pattern() const;
};

/// Fails if the job used `--no-stage`, or its source has expired or may not be read.
Result<JobSource> list_source(Session& session, JobId job);

}  // namespace gpl::client
