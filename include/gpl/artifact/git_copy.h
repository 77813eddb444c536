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
  /// Where a stored tree without a layout may have a wrapper of git.
  static constexpr const char* wrapper_directory = ".git/mirror/bin";

  struct Head {
    std::string commit;  ///< "": there is none, and nothing was added
    bool is_dirty = false;
  };

  /// Git looks at the work tree of `folder`, if it is in one, while the caller selects its files.
  /// The selection has stored paths, and `.git` goes to the work tree's top.
  explicit GitCopy(const std::string& folder);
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

  std::string top_;  ///< with a slash at its end
  std::string key_;  ///< changes with all that matters and that git's status does not tell
  std::optional<posix::ToolRun> status_;
  std::string status_text_;
  std::string subdirectory_;  ///< the folder, relative to `top_`
};

}  // namespace gpl::artifact
