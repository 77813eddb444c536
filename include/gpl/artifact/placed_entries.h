#pragma once

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "gpl/artifact/entry.h"
#include "gpl/core/job_paths.h"

/// Converts sorted lists of Entry or TreeEntry between the forms of core/job_paths.h.
namespace gpl::artifact {

/// The mode of the directories from `work` down to the submitted one.
inline constexpr std::uint32_t placed_directory_mode = 0700;

/// Whether the stored path only holds a tree together, and is not one of the job's files.
inline bool is_scaffolding(std::string_view path) {
  return split_level(path).rest.empty() || is_tree_note(path);
}

/// Also sorts the list.
template <class Item>
void add_directories(std::vector<Item>& entries, const std::set<std::string>& paths) {
  if (!std::ranges::is_sorted(entries, {}, &Item::path))
    std::ranges::sort(entries, {}, &Item::path);
  const auto count = std::ssize(entries);
  for (const std::string& path : paths) {
    Item& entry = entries.emplace_back();
    entry.path = path;
    entry.type = EntryType::directory;
    entry.mode = placed_directory_mode;
  }
  std::ranges::inplace_merge(entries, entries.begin() + count, {}, &Item::path);
}

/// Turns stored paths into placed ones, and adds `directory` with its parents. Drops an entry that
/// climbs too far, or that would take the place of one of those.
template <class Item>
void place_entries(std::vector<Item>& entries, const std::string& directory) {
  if (directory.empty()) return;
  for (Item& entry : entries) {
    if (is_tree_note(entry.path)) continue;
    std::string placed = placed_path(directory, entry.path).value_or("");
    if (is_above(entry.path) &&
        (is_scaffolding(entry.path) || stored_path_at(directory, placed) != entry.path))
      placed.clear();
    entry.path = std::move(placed);
  }
  std::erase_if(entries, [](const Item& entry) { return entry.path.empty(); });
  std::set<std::string> parents;
  for (std::string_view path = directory; !path.empty(); path = ancestor_of(path, 1))
    parents.emplace(path);
  add_directories(entries, parents);
}

/// The reverse.
template <class Item>
void store_entries(std::vector<Item>& entries, const std::string& directory) {
  if (directory.empty()) return;
  for (Item& entry : entries) entry.path = stored_path_at(directory, entry.path);
  std::erase_if(entries, [](const Item& entry) { return is_scaffolding(entry.path); });
  std::set<std::string> levels;
  for (const Item& entry : entries)
    if (is_above(entry.path)) levels.insert(entry.path.substr(0, entry.path.find('/')));
  add_directories(entries, levels);
}

}  // namespace gpl::artifact
