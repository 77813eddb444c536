#pragma once

#include <vector>

#include "gpl/artifact/chunk_store.h"
#include "gpl/artifact/manifest.h"
#include "gpl/core/command.h"
#include "gpl/wire/client_message.h"

namespace gpl::peer {

/// Lists the saved output files, and the files in the checkpoint directory that differ from the
/// job's input (blocking).
std::vector<wire::ResultFile> list_checkpoint(const artifact::ChunkStore& store,
                                              const JobDescription& job,
                                              const command::Checkpoint& checkpoint,
                                              const artifact::Manifest& input, PeerId self);

}  // namespace gpl::peer
