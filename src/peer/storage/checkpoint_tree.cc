#include "peer/storage/checkpoint_tree.h"

#include <algorithm>
#include <cstddef>
#include <filesystem>
#include <vector>

#include "gpl/artifact/checkpoint_paths.h"
#include "gpl/attempt/attempt_folder.h"
#include "gpl/attempt/saves.h"
#include "gpl/core/job_paths.h"

namespace gpl::peer {
namespace {

using attempt::saved_outputs_prefix;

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

std::optional<SavedOutput> saved_output_at(std::string_view tree_path) {
  if (!tree_path.starts_with(saved_outputs_prefix)) return std::nullopt;
  tree_path.remove_prefix(saved_outputs_prefix.size());
  const std::size_t slash = tree_path.find('/');
  const auto attempt = attempt::AttemptFolder::fence_of(std::string(tree_path.substr(0, slash)));
  if (!attempt || slash == std::string_view::npos) return std::nullopt;
  return SavedOutput{*attempt, std::string(tree_path.substr(slash + 1))};
}

Result<artifact::Manifest> with_checkpoint(const artifact::ChunkStore& store,
                                           const JobDescription& job, const EntriesByPath& saved) {
  const auto id = artifact::Digest::from_bytes(job.tree);
  Result<artifact::Manifest> tree = id ? store.tree(*id) : artifact::Manifest();
  if (!tree.ok()) return tree;
  std::vector<artifact::TreeEntry>& all = tree.value().entries;
  std::erase_if(all, [&](const auto& entry) {
    return artifact::covers(*job.checkpoint, entry.path) || saved.contains(entry.path);
  });
  const auto own = std::ssize(all);
  for (const auto& [path, entry] : saved) all.push_back(entry);
  std::ranges::inplace_merge(all, all.begin() + own, {}, &artifact::TreeEntry::path);
  return tree;
}

EntriesByPath saved_part_of(const artifact::Manifest& checkpoint, const CheckpointWish& wish) {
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
        saved_output_at(entry.path) || entry.path == former_path_link)
      place_entry(part, entry);
  return part;
}

}  // namespace gpl::peer
