#include "peer/storage/checkpoint_tree.h"

#include <algorithm>
#include <cstddef>
#include <filesystem>
#include <utility>
#include <vector>

#include "gpl/artifact/checkpoint_paths.h"
#include "gpl/artifact/intake.h"
#include "gpl/attempt/attempt_folder.h"
#include "gpl/attempt/saves.h"
#include "gpl/core/job_paths.h"

namespace gpl::peer {
namespace {

using attempt::saved_outputs_prefix;

constexpr const char* removals_directory = ".gpl/removed";
constexpr const char* originals_directory = ".gpl/originals";
constexpr const char* applied_changes_link = ".gpl/resumed";

void place_link(EntriesByPath& entries, std::string path, std::string target) {
  place_entry(entries,
              {std::move(path), artifact::EntryType::symlink, 0, 0, 0, {}, std::move(target)});
}

std::string original_link_of(const std::string& path) {
  return originals_directory + ("/" + artifact::digest_of(path).hex());
}

}  // namespace

void erase_below(EntriesByPath& entries, const std::string& path) {
  entries.erase(entries.lower_bound(path + '/'), entries.lower_bound(path + char{'/' + 1}));
}

void place_entry(EntriesByPath& entries, const artifact::TreeEntry& entry) {
  if (entry.type != artifact::EntryType::directory) erase_below(entries, entry.path);
  entries.insert_or_assign(entry.path, entry);
  for (std::string path = entry.path; path.find('/') != path.npos;) {
    path.resize(path.rfind('/'));
    artifact::TreeEntry& parent = entries[path];
    if (parent.type == artifact::EntryType::directory) return;
    parent = artifact::TreeEntry();
    parent.path = path;
    parent.type = artifact::EntryType::directory;
    parent.mode = 0755;
  }
}

std::string tree_path_of(const SavedOutput& output) {
  return std::string(saved_outputs_prefix) + attempt::AttemptFolder::name_of(output.attempt) + "/" +
         output.path;
}

bool is_among_saved_outputs(const std::string& tree_path) {
  return (tree_path + "/").starts_with(saved_outputs_prefix);
}

std::optional<SavedOutput> saved_output_at(std::string_view tree_path) {
  if (!tree_path.starts_with(saved_outputs_prefix)) return std::nullopt;
  tree_path.remove_prefix(saved_outputs_prefix.size());
  const std::size_t slash = tree_path.find('/');
  const auto attempt = attempt::AttemptFolder::fence_of(std::string(tree_path.substr(0, slash)));
  if (!attempt || slash == std::string_view::npos) return std::nullopt;
  return SavedOutput{*attempt, std::string(tree_path.substr(slash + 1))};
}

EntriesByPath saved_part_of(const artifact::Manifest& checkpoint, const CheckpointWish& wish) {
  if (*wish.is_pattern) return entries_by_path(checkpoint);
  // If the directory is a link, its target was saved too.
  CheckpointWish target = wish;
  if (const artifact::TreeEntry* link = checkpoint.find(wish.folder);
      link != nullptr && link->type == artifact::EntryType::symlink)
    target.folder = stored_path(
        (std::filesystem::path(relative_path(wish.folder)).parent_path() / link->link_target)
            .lexically_normal()
            .native());
  if (target.folder.ends_with('/')) target.folder.pop_back();
  EntriesByPath part;
  for (const artifact::TreeEntry& entry : checkpoint.entries)
    if (artifact::covers(wish, entry.path) || artifact::covers(target, entry.path) ||
        saved_output_at(entry.path) || entry.path == former_path_link ||
        entry.path == attempt::last_save_link)
      place_entry(part, entry);
  return part;
}

Result<artifact::Manifest> load_or_empty(const artifact::ChunkStore& store, const ContentId& tree) {
  const auto id = artifact::Digest::from_bytes(tree);
  return id ? store.tree(*id) : artifact::Manifest();
}

EntriesByPath entries_by_path(const artifact::Manifest& tree) {
  EntriesByPath entries;
  for (const artifact::TreeEntry& entry : tree.entries)
    entries.emplace_hint(entries.end(), entry.path, entry);
  return entries;
}

artifact::Manifest manifest_of(EntriesByPath entries) {
  artifact::Manifest tree;
  tree.entries.reserve(entries.size());
  while (!entries.empty())
    tree.entries.push_back(std::move(entries.extract(entries.begin()).mapped()));
  return tree;
}

void add_removal(EntriesByPath& changes, const std::string& path) {
  changes.erase(path);
  erase_below(changes, path);
  place_link(changes, removals_directory + ("/" + artifact::digest_of(path).hex()), path);
}

bool is_removal(const artifact::TreeEntry& entry) {
  return is_at_or_below(entry.path, removals_directory);
}

void add_original(EntriesByPath& changes, const artifact::TreeEntry& file) {
  place_link(changes, original_link_of(file.path), artifact::file_id(file).hex());
}

bool describes_change(const artifact::TreeEntry& entry) {
  return is_removal(entry) || is_at_or_below(entry.path, originals_directory);
}

std::vector<std::string> rebase_changes(EntriesByPath& changes, const artifact::Manifest& tree) {
  std::vector<std::string> conflicts;
  for (auto& [path, saved] : changes) {
    const artifact::TreeEntry* current = tree.find(path);
    if (current == nullptr || current->type != artifact::EntryType::file) continue;
    const auto link = changes.find(original_link_of(path));
    if (link == changes.end()) continue;
    const std::string original =
        std::exchange(link->second.link_target, artifact::file_id(*current).hex());
    if (original == link->second.link_target || saved.chunks == current->chunks) continue;
    if (saved.type == current->type && artifact::file_id(saved).hex() == original)
      saved.mode = std::exchange(saved, *current).mode;
    else
      conflicts.push_back(path);
  }
  return conflicts;
}

artifact::Manifest with_changes(const artifact::Manifest& tree, const artifact::Manifest& changes,
                                const artifact::Digest& id) {
  EntriesByPath entries = entries_by_path(tree);
  for (const artifact::TreeEntry& entry : changes.entries)
    if (is_removal(entry) && entries.erase(entry.link_target) > 0)
      erase_below(entries, entry.link_target);
  for (const artifact::TreeEntry& entry : changes.entries)
    if (!describes_change(entry) && !is_among_saved_outputs(entry.path))
      place_entry(entries, entry);
  place_link(entries, applied_changes_link, id.hex());
  return manifest_of(std::move(entries));
}

ContentId applied_changes(const artifact::Manifest& tree) {
  const artifact::TreeEntry* link = tree.find(applied_changes_link);
  const auto id = link != nullptr ? artifact::Digest::from_hex(link->link_target) : std::nullopt;
  return id ? ContentId(id->bytes()) : ContentId();
}

void forget_applied_changes(artifact::Manifest& tree) {
  std::erase_if(tree.entries, [](const artifact::TreeEntry& entry) {
    return is_at_or_below(entry.path, applied_changes_link);
  });
}

}  // namespace gpl::peer
