#pragma once

#include <vector>

#include "gpl/artifact/chunk_store.h"
#include "gpl/artifact/manifest.h"
#include "gpl/core/command.h"
#include "gpl/wire/client_message.h"

/// Lists stored trees as the files of a job.
namespace gpl::peer {

/// Lists the saved output files, and the files in the checkpoint directory that differ from the
/// job's input (blocking).
std::vector<wire::ResultFile> list_checkpoint(const artifact::ChunkStore& store,
                                              const JobDescription& job,
                                              const command::Checkpoint& checkpoint,
                                              const artifact::Manifest& input, PeerId self);

/// Adds the staged paths that were deleted before the checkpoint (blocking). Their attempt may have
/// been lost.
void list_removals(const artifact::ChunkStore& store, const JobDescription& job,
                   const command::Checkpoint& checkpoint, const artifact::Manifest& input,
                   std::vector<wire::ResultFile>& files);

bool is_in_checkpoint_directory(const JobDescription& job, const std::string& path);

/// `of_tasks` has the files of --each-file, or is "" (blocking).
Result<artifact::Manifest> load_source(const artifact::ChunkStore& store, const ContentId& tree,
                                       const ContentId& of_tasks);

/// Lists the files and directories that the job was submitted with (blocking).
Result<wire::Results> list_source_files(const artifact::ChunkStore& store,
                                        const JobDescription& job, const wire::AskResults& request,
                                        PeerId self);

}  // namespace gpl::peer
