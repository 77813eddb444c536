#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "gpl/artifact/chunk_store.h"
#include "peer/results/salvage.h"

/// A peer that joins a recovered cluster sets its log aside. Only that log records which trees are
/// checkpoints and which outputs are spawned values. Pins and hard links hold these items until the
/// peer knows which of them the cluster still has. All functions block.
namespace gpl::peer {

/// Requires a closed log that is still in its usual place. `epoch` is the one being joined.
Status hold_logged_items(const std::string& state_directory, std::uint64_t epoch,
                         const artifact::ChunkStore& store);

/// Returns the held checkpoints and values by job. It includes those of an earlier process.
Result<std::vector<JobHoldings>> read_held_items(const std::string& state_directory,
                                                 const artifact::ChunkStore& store);

bool has_held_items(const std::string& state_directory);

/// Releases the items held for joining this epoch or an earlier one.
Status release_held_items(const std::string& state_directory, std::uint64_t epoch,
                          const artifact::ChunkStore& store);

}  // namespace gpl::peer
