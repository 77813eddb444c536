#include "gpl/core/job_paths.h"

#include <algorithm>

#include "gpl/core/text.h"

namespace gpl {
namespace {

std::string joined_path(std::string directory, std::string_view rest) {
  if (!directory.empty() && !rest.empty()) directory += '/';
  return directory.append(rest);
}

std::string_view after_first_name(std::string_view path) {
  const std::size_t slash = path.find('/');
  return slash == std::string_view::npos ? std::string_view() : path.substr(slash + 1);
}

}  // namespace

LevelledPath split_level(std::string_view path) {
  if (path.starts_with(parent_prefix)) {
    const std::string_view digits = path.substr(0, path.find('/')).substr(parent_prefix.size());
    const std::size_t level = number_in<std::size_t>(digits).value_or(0);
    if (level > 0 && level <= max_parent_levels && digits == std::to_string(level))
      return {level, after_first_name(path)};
  }
  std::size_t level = 0;
  for (; level < max_parent_levels && (path == ".." || path.starts_with("../")); ++level)
    path = after_first_name(path);
  return {level, path};
}

std::string stored_path(std::size_t level, std::string_view rest) {
  return joined_path(level == 0 ? "" : std::string(parent_prefix) + std::to_string(level), rest);
}

std::string stored_path(std::string_view path) {
  const auto [level, rest] = split_level(path);
  return stored_path(level, rest);
}

std::string relative_path(std::string_view path) {
  const auto [level, rest] = split_level(path);
  std::string parents;
  for (std::size_t i = 0; i < level; ++i) parents += i == 0 ? ".." : "/..";
  return joined_path(std::move(parents), rest);
}

std::string enclosed_path(std::string_view path) {
  return stored_path(path).substr(is_above(path) ? 1 : 0);
}

std::size_t depth_of(std::string_view directory) {
  if (directory.starts_with('/')) directory.remove_prefix(1);
  return directory.empty() ? 0 : static_cast<std::size_t>(std::ranges::count(directory, '/')) + 1;
}

std::string_view ancestor_of(std::string_view directory, std::size_t levels) {
  for (; levels > 0 && !directory.empty(); --levels) {
    const std::size_t slash = directory.rfind('/');
    directory = directory.substr(0, slash == std::string_view::npos ? 0 : slash);
  }
  return directory;
}

std::optional<std::string> placed_path(std::string_view directory, std::string_view path) {
  if (directory.empty()) return std::string(path);
  const auto [level, rest] = split_level(path);
  if (level > depth_of(directory)) return std::nullopt;
  const std::string_view base = ancestor_of(directory, level);
  if (directory.starts_with('/') && base.size() <= 1) return "/" + std::string(rest);
  return joined_path(std::string(base), rest);
}

std::string stored_path_at(std::string_view directory, std::string_view placed) {
  if (directory.starts_with('/')) directory.remove_prefix(1);
  if (placed.starts_with('/')) placed.remove_prefix(1);
  while (!directory.empty() &&
         directory.substr(0, directory.find('/')) == placed.substr(0, placed.find('/'))) {
    directory = after_first_name(directory);
    placed = after_first_name(placed);
  }
  return stored_path(depth_of(directory), placed);
}

}  // namespace gpl
