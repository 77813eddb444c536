#include "peer/storage/layered_trees.h"

#include <algorithm>

#include "gpl/core/job_paths.h"
#include "gpl/posix/privileges.h"

namespace gpl::peer {

std::shared_ptr<const LayeredTrees::Layers> LayeredTrees::find(const Wanted& wanted) {
  const std::lock_guard lock(mutex_);
  return latest_layers_ && latest_ == wanted && unpacked_.reserve(latest_layers_->lower_path)
             ? latest_layers_
             : nullptr;
}

std::shared_ptr<const LayeredTrees::Layers> LayeredTrees::on(
    const artifact::UnpackedTrees::Similar& lower, const artifact::Manifest& manifest,
    const std::string& directory) {
  Layers layers{lower.tree, lower.path, artifact::UpperLayer::between(*lower.manifest, manifest)};
  for (const artifact::TreeEntry& entry : layers.upper.files.entries)
    layers.upper_paths.push_back(stored_path_at(directory, entry.path));
  std::ranges::sort(layers.upper_paths);
  return std::make_shared<const Layers>(std::move(layers));
}

std::shared_ptr<const LayeredTrees::Layers> LayeredTrees::on_similar(
    const Wanted& wanted, const artifact::Manifest& manifest,
    const std::optional<artifact::UnpackedTrees::Usage>& usage) {
  // Each attempt writes its own upper layer, while hard links for a tree are made once.
  constexpr std::size_t max_upper_entries = 1000;
  constexpr std::uint64_t max_upper_bytes = std::uint64_t{32} << 20U;
  if (manifest.entries.size() <= max_upper_entries) return nullptr;
  const auto lower = unpacked_.find_similar(manifest, usage);
  if (!lower) return nullptr;
  std::shared_ptr<const Layers> layers = on(*lower, manifest, wanted.directory);
  std::uint64_t bytes = 0;
  for (const artifact::TreeEntry& entry : layers->upper.files.entries) bytes += entry.size_bytes;
  if (bytes > max_upper_bytes ||
      layers->upper_paths.size() + layers->upper.whiteouts.size() > max_upper_entries)
    return nullptr;
  // The keeper reads the attachments of an isolated job from the lower layer.
  if (posix::isolates_jobs() && std::ranges::binary_search(layers->upper_paths, ".gpl"))
    return nullptr;
  const std::lock_guard lock(mutex_);
  latest_ = wanted;
  latest_layers_ = layers;
  return layers;
}

}  // namespace gpl::peer
