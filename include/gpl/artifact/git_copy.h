#pragma once

#include <optional>
#include <string>

#include "gpl/artifact/selection.h"
#include "gpl/core/result.h"
#include "gpl/posix/spawn.h"

namespace gpl::artifact {

/// A small repository for a job's copy of a work tree, in which git tells commit, branch, tags,
/// changes and remotes as it does here. It has the names of all files, but no content other than
/// what is needed to show changes, including the job's own; of the history the commits back to the
/// nearest tag and the upstream branch, without their files; of the configuration no hook, helper
/// or password.
///
/// Git makes it, once for each state of the work tree: it is kept for a day.
class GitCopy {
 public:
  static constexpr const char* sign = ".git/gpl";  ///< a file that no other repository has
  /// Where gpl 0.3.0 had a wrapper of git, in the copy of a subdirectory.
  static constexpr const char* wrapper_directory = ".git/mirror/bin";
  /// A script for that directory, which runs git unchanged.
  static const char* const wrapper_stub;

  struct Head {
    std::string commit;  ///< "": there is none, and nothing was added
    bool is_dirty = false;
  };

  /// Git looks at the work tree of `folder`, if it is in one, while the caller selects its files.
  /// With `has_layout`, the selection has stored paths, and `.git` goes to the work tree's top.
  /// Without one, git in a subdirectory only shows the state at submission.
  explicit GitCopy(const std::string& folder, bool has_layout = false);
  /// The tracked files that differ from the commit, relative to the work tree's top.
  std::vector<std::string> changed_paths();
  /// As `.git`, unless that is selected, below `at` (with a slash) of the selection; its submodules
  /// get their own. Once.
  Result<Head> add_to(Selection& selection, const std::string& cache_folder,
                      const std::string& at = "");

 private:
  const std::string& status();
  Result<Head> add_at_top(Selection& selection, const std::string& cache_folder);
  Result<bool> add_submodules(Selection& selection, const std::string& cache_folder,
                              const std::string& at) const;

  std::string top_;     ///< with a slash at its end
  std::string prefix_;  ///< of the folder below it: "" or "a/b/"
  std::string key_;     ///< changes with all that matters and that git's status does not tell
  std::optional<posix::ToolRun> status_;
  std::string status_text_;
  std::string subdirectory_;  ///< with a layout, in place of `prefix_`
  bool has_stub_ = false;
};

}  // namespace gpl::artifact
