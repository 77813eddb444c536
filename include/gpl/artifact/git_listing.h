#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/result.h"
#include "gpl/posix/spawn.h"

namespace gpl::artifact {

/// What git lists of a folder: the tracked files in it and below, and the untracked ones that no
/// rule of git's ignores. A submodule, and a work tree in it, is one path. Git works on it from the
/// start, while others do.
class GitListing {
 public:
  explicit GitListing(std::string folder, bool is_tracked_only = false);
  bool is_tracked_only() const { return is_tracked_only_; }
  /// Nothing outside of any work tree: git need not be asked there.
  static std::shared_ptr<GitListing> begin(const std::string& folder);

  /// Waits until git has ended, before anything else is asked. Code::not_found: git knows of
  /// no repository there; other errors say, for a person, why it does not tell.
  Status wait();
  /// Whether there is exactly this path.
  bool has(std::string_view path) const;
  bool is_tracked(std::string_view path) const;
  /// What a folder is there for: it is a submodule, or something in it is listed. A tracked file
  /// may be a folder by now.
  bool has_submodule(std::string_view path) const;
  bool has_folder(std::string_view path) const;
  /// Those of the folders that git's rules ignore, whatever is tracked in them.
  Result<std::vector<std::string>> ignored(const std::vector<std::string>& folders) const;
  /// Sorted.
  const std::vector<std::string_view>& paths() const { return paths_; }
  void remove_if(const std::function<bool(std::string_view)>& is_removed);
  /// From now on, it is as if only tracked files had been listed.
  void remove_untracked();
  /// Returns the listed files that git may decrypt, because they have a filter.
  Result<std::vector<std::string>> filtered() const;

 private:
  Status read();

  std::string folder_;
  bool is_tracked_only_;
  std::optional<Status> status_;
  posix::ToolRun git_;
  std::string text_;
  std::vector<std::string_view> paths_;  ///< in order; of `text_`
  std::vector<std::string_view> submodules_;
  std::vector<std::string_view> untracked_;
};

/// Nothing that a repository says can make this git take locks, use the network, or run programs
/// other than the filters of content.
posix::Command git_command(const std::string& folder, const std::vector<std::string>& words);
/// Waits. Errors as of GitListing::wait.
Result<std::string> answer_of(posix::ToolRun& git);

/// The nearest folder from `folder` upwards that may be a work tree's top, with a slash at its end.
std::optional<std::string> work_tree_above(const std::string& folder);
/// Whether `.git` in an open folder looks like a repository, or leads to one. `path` comes before
/// it.
bool is_work_tree(int folder, const std::string& path);

}  // namespace gpl::artifact
