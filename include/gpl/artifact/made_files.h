#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "gpl/artifact/entry.h"
#include "gpl/core/result.h"

namespace gpl::artifact {

/// When a command began, by the clock of the file system that it works on.
struct StartMark {
  std::int64_t changed_ns = 0;  ///< st_ctime of a file written there just before
  /// What lay there by then, ordered by path: decides for files changed within the same tick. With
  /// none (its process died), those are as staged whose modification time is older than the mark.
  const std::vector<Entry>* staged = nullptr;
  /// Whether a file that looks as it did has other content. Asked only if its times leave a doubt.
  std::function<bool(const Entry& staged)> was_rewritten = {};
  /// Set if the directory is an overlay's upper layer: the sorted paths that were staged in it.
  const std::vector<std::string>* upper = nullptr;
  bool finds_removed = false;  ///< requires `staged`
  /// With `upper`, it may stand in for the contents of `staged`. Returns the run of staged entries
  /// that has the first one at or after the path. The runs must outlive the search.
  std::function<const std::vector<Entry>*(const std::string& path)> page_at = {};
};

struct MadeFiles {
  std::vector<Entry> files;  ///< and links, ordered by path
  /// Those that were not staged, and Python's caches, with whatever is in them. Ordered by path.
  std::vector<std::string> folders;
  /// But for these all is there as it was staged, with nothing more: another command may have it.
  bool rest_is_as_staged = false;
  /// New or changed files and directories whose paths exceed `max_path_bytes`, ordered by path.
  /// They are not in `files`, and such a directory was not searched.
  std::vector<Entry> too_long = {};
  /// Staged paths that no longer exist, sorted. A directory stands for its contents.
  std::vector<std::string> removed = {};
};

/// What a command made, told from what it was given: the files and links below `root` that are new
/// or changed since `mark`. A change is seen by st_ctime, which nobody can set
/// back: also one that keeps size and mtime. A path that was not staged is new at any age. Sockets,
/// FIFOs and Python's bytecode caches
/// (__pycache__) are no results, nor is the `.git` of a GitCopy. Folders that cannot be entered are
/// opened up: the command's own rights are the caller's. `directory` is JobLayout::directory, and
/// all paths are in the stored form.
Result<MadeFiles> made_files(const std::string& root, const StartMark& mark,
                             const std::string& directory = {});

}  // namespace gpl::artifact
