#pragma once

#include <functional>
#include <string>
#include <vector>

#include "gpl/artifact/chunk_store.h"
#include "gpl/artifact/manifest.h"

namespace gpl::artifact {

/// The upper layer of an overlay that shows one tree on top of the unpacked form of another.
struct UpperLayer {
  Manifest files;
  std::vector<std::string> whiteouts;

  static UpperLayer between(const Manifest& lower, const Manifest& tree);
  /// Fills the empty `directory`. Code::unsupported if it cannot have whiteouts.
  Status write(const ChunkStore& store, const std::string& directory,
               const std::function<bool()>& interrupted) const;
};

}  // namespace gpl::artifact
