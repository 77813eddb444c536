#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "artifact/select/git_index.h"

/// A job submitted from a subdirectory runs outside git's work tree, `.git/top`, because git does
/// not follow a link to a directory. That tree mirrors the job's tracked files, and a hook updates
/// it whenever git reads the index.
namespace gpl::artifact {

/// The `core.fsmonitor` hook. It reads these files in `.git/mirror`: `prefix`; `index`, the index
/// of the job's directory; and `tracked` and `untracked`, the paths that have differed from it.
extern const std::string_view git_mirror_hook;
/// The hook that reports a checkout, which changes only the mirror.
extern const std::string_view git_mirror_write_hook;
/// The job's `git`. It runs commands that take paths in the mirror of the current directory. The
/// monitor hook warns if git is given a path without it.
extern const std::string_view git_mirror_wrapper;

/// Returns the entries below `prefix`, with paths relative to it.
std::vector<IndexEntry> index_below(const std::vector<IndexEntry>& index, std::string_view prefix);

/// Adds the job's unmodified tracked files and git's own files above them to `.git/top`.
void add_mirrored_files(const std::vector<IndexEntry>& index, const std::string& top,
                        const std::string& prefix, std::vector<Entry>& entries);

}  // namespace gpl::artifact
