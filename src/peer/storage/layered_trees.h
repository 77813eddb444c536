#pragma once

#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "gpl/artifact/unpacked_trees.h"
#include "gpl/artifact/upper_layer.h"

namespace gpl::peer {

/// Expresses trees as changes to trees that are unpacked already. An edit of the code then costs
/// nothing for the data beside it, even while other jobs use that. Safe for any thread; it blocks.
class LayeredTrees {
 public:
  struct Layers {
    artifact::Digest lower_tree;
    std::string lower_path;
    artifact::UpperLayer upper;
    std::vector<std::string> upper_paths = {};  ///< stored and sorted
  };
  struct Wanted {
    artifact::Digest tree;
    std::string directory;  ///< of the job's layout
    friend bool operator==(const Wanted&, const Wanted&) = default;
  };

  explicit LayeredTrees(artifact::UnpackedTrees& unpacked) : unpacked_(unpacked) {}

  /// Returns the latest result of `on_similar` if it was for this tree, or else null.
  std::shared_ptr<const Layers> find(const Wanted& wanted);
  /// Returns null if the tree is better unpacked. `manifest` has placed paths.
  std::shared_ptr<const Layers> on_similar(
      const Wanted& wanted, const artifact::Manifest& manifest,
      const std::optional<artifact::UnpackedTrees::Usage>& usage);
  static std::shared_ptr<const Layers> on(const artifact::UnpackedTrees::Similar& lower,
                                          const artifact::Manifest& manifest,
                                          const std::string& directory);

 private:
  artifact::UnpackedTrees& unpacked_;
  std::mutex mutex_;
  Wanted latest_;
  std::shared_ptr<const Layers> latest_layers_;
};

}  // namespace gpl::peer
