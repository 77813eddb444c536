#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

/// The three forms of a path in a job. For a job submitted from `project/experiments`:
///
///     relative   ../results/model.pt               what users type and see
///     stored     .gpl-parent-1/results/model.pt    in trees, results and job descriptions
///     placed     _/project/results/model.pt        on the worker's disk, below `work`
///
/// The first two are equal inside the submitted directory. A stored path never climbs, so it is
/// valid for every release. See docs/internals/projects.md.
namespace gpl {

/// How many directories a path can lie above the submitted one.
inline constexpr std::size_t max_parent_levels = 255;
/// Followed by the level, in the first name of a stored path.
inline constexpr std::string_view parent_prefix = ".gpl-parent-";
/// In a checkpoint, a link to the path at which the job saw its project.
inline constexpr std::string_view former_path_link = ".gpl-former-path";
/// In a tree, the files that the job sees but must not read. See artifact/withheld_list.h.
inline constexpr std::string_view withheld_list = ".gpl-withheld";
/// Whether a stored path is one of these two, which stay at the top of `work`.
inline bool is_tree_note(std::string_view path) {
  return path == former_path_link || path == withheld_list;
}

struct LevelledPath {
  std::size_t level = 0;  ///< the number of leading `..`
  std::string_view rest;  ///< empty for that directory itself
};
/// Accepts the relative and the stored form, and so do the functions below.
LevelledPath split_level(std::string_view path);
inline bool is_above(std::string_view path) { return split_level(path).level > 0; }

inline bool is_at_or_below(std::string_view path, std::string_view root) {
  return path.starts_with(root) && (path.size() == root.size() || path[root.size()] == '/');
}

std::string stored_path(std::size_t level, std::string_view rest);
std::string stored_path(std::string_view path);
std::string relative_path(std::string_view path);
/// For a directory that nothing may leave, such as a task's: `gpl-parent-1/results/model.pt`.
std::string enclosed_path(std::string_view path);

/// The number of names in a normalized path.
std::size_t depth_of(std::string_view directory);
/// Removes the last `levels` names of a normalized path. The root is "".
std::string_view ancestor_of(std::string_view directory, std::size_t levels);

/// Returns where `path` lies if the submitted directory is at `directory`, which is normalized and
/// may be absolute. Returns nothing if the path climbs too far. An empty `directory` stands for a
/// job without a JobLayout, whose stored paths are on disk as they are.
std::optional<std::string> placed_path(std::string_view directory, std::string_view path);
/// The reverse. The result is empty for `directory` itself.
std::string stored_path_at(std::string_view directory, std::string_view placed);

}  // namespace gpl
