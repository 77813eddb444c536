#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "gpl/artifact/delivery.h"

/// Relates the paths of a download to the project on the user's own disk.
namespace gpl::client {

/// How far the project's top lies above the directory.
std::size_t project_levels_above(const std::string& directory);

/// Returns typed patterns in the relative form. An absolute one inside the project is taken
/// relative to the current directory.
std::vector<std::string> normalize_typed_patterns(std::vector<std::string> patterns);

/// Returns a job's path as an argument that `gpl get` cannot take for a job or an option.
std::string pattern_argument(const std::string& path);

/// Replaces each occurrence of `path`, which must not be empty, in the text of a peer or a tool.
void rewrite_path(std::string& text, const std::string& path, const std::string& shown);

/// Adds other spellings that a job's files may have: behind a link from the current directory into
/// the project, or where a pattern such as ../*/out comes back down to the current directory.
std::vector<std::string> with_equivalent_patterns(std::vector<std::string> patterns);

/// Returns ParentRules::downloads for the current directory.
std::set<std::string> read_parent_downloads();
/// Adds the files above the current directory. The newest 4 MiB of stamps are kept.
void record_parent_downloads(const std::vector<artifact::Entry>& files);

}  // namespace gpl::client
