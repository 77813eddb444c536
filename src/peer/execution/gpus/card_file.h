#pragma once

#include <set>
#include <string>
#include <vector>

#include "gpl/core/device.h"
#include "gpl/core/result.h"

namespace gpl::peer {

/// What a worker remembers about its cards across restarts, in the file peer/gpus.
struct CardFile {
  std::vector<Accelerator> working;  ///< see CardInventory::working
  std::set<std::string> drained;     ///< by `drain_key`
  friend bool operator==(const CardFile&, const CardFile&) = default;
};

/// Identifies a drained card, if possible in a way that survives a change of its index.
std::string drain_key(const Accelerator& card);

/// A missing file is an empty one. Both functions block.
Result<CardFile> read_card_file(const std::string& state_directory);
Status write_card_file(const std::string& state_directory, const CardFile& file);

}  // namespace gpl::peer
