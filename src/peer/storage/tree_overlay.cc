#include "peer/storage/tree_overlay.h"

#include <utility>

#include "peer/storage/checkpoint_tree.h"

namespace gpl::peer {

Result<ContentId> store_overlay(const artifact::ChunkStore& store, artifact::Intake& intake,
                                const TreeOverlay& overlay) {
  const auto read = [&](const ContentId& tree) -> Result<artifact::Manifest> {
    const std::optional<artifact::Digest> id = artifact::Digest::from_bytes(tree);
    return id ? store.tree(*id) : artifact::Manifest();
  };
  const Result<artifact::Manifest> base = read(overlay.base);
  const Result<artifact::Manifest> added = base.ok() ? read(overlay.added) : base.error();
  if (!added.ok()) return added.error();
  EntriesByPath entries;
  for (const artifact::TreeEntry& entry : base.value().entries) entries.emplace(entry.path, entry);
  for (const std::string& path : overlay.removed) {
    entries.erase(path);
    erase_below(entries, path);
  }
  for (const artifact::TreeEntry& entry : added.value().entries) {
    const auto old = entries.find(entry.path);
    if (entry.type != artifact::EntryType::directory || old == entries.end())
      place_entry(entries, entry);
    else if (old->second.type != entry.type)
      return Error{Code::invalid, "cannot add files below '" + entry.path +
                                      "', which is not a directory in the original job"};
  }
  artifact::Manifest merged;
  merged.entries.reserve(entries.size());
  for (auto& [path, entry] : entries) merged.entries.push_back(std::move(entry));
  const Result<artifact::Digest> id = intake.put_tree(merged);
  if (!id.ok()) return id.error();
  if (const auto committed = intake.commit(); !committed.ok()) return committed.error();
  return ContentId(id.value().bytes());
}

}  // namespace gpl::peer
