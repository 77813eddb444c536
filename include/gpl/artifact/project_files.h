#pragma once

#include <functional>
#include <string>
#include <vector>

#include "gpl/artifact/selection.h"

/// Extends the selection of a directory by files above it. They have stored paths
/// (core/job_paths.h) and an Entry::source. `directory` is real and absolute.
namespace gpl::artifact {

/// The budget for the files of a project that are outside the submitted directory.
inline constexpr std::uint64_t max_project_files = 5000;
inline constexpr std::uint64_t max_project_bytes = std::uint64_t{100} << 20U;

/// Adds a selection of `root`, whose entries replace those with the same paths.
void merge_selection(Selection& selection, const std::string& directory, Selection other,
                     const std::string& root);

/// The same, but only for the paths above `directory` that the selection lacks, without bytecode.
void complete_selection(Selection& selection, const std::string& directory, Selection other,
                        const std::string& root);

/// Removes the notes about links whose targets have been added.
void settle_link_notes(Selection& selection, const std::string& directory);

/// Selects the rest of a project. git lists it from the moment that this is created.
class ProjectFiles {
 public:
  /// The project's top is `levels` above `directory`. `never` has stored or relative paths.
  ProjectFiles(const std::string& directory, std::size_t levels,
               const std::vector<std::string>& never);

  const std::string& top() const { return top_; }
  /// The files that no rule ignores, or only the tracked ones if that meets the budget. Otherwise
  /// Code::too_large.
  Result<Selection> select_all();
  /// Only these tracked files, relative to the top, and those that git itself reads. Call it last.
  Result<Selection> select_only(const std::vector<std::string>& paths);
  /// Every name in the directories above, for a job that does not get their files. Paths are
  /// stored.
  std::vector<Ignored> list_rest() const;

 private:
  std::string top_;
  std::string subdirectory_;
  SelectionOptions options_;
};

}  // namespace gpl::artifact
