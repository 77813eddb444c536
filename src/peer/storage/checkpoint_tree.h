#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "gpl/artifact/chunk_store.h"
#include "gpl/artifact/manifest.h"
#include "gpl/core/attempt.h"
#include "gpl/core/job.h"

/// A checkpoint has the content of the checkpoint directory, or the changes that match a pattern.
/// It also has the job's output files, because an attempt that resumes does not write them again.
namespace gpl::peer {

using EntriesByPath = std::map<std::string, artifact::TreeEntry>;

/// "" is the empty tree.
Result<artifact::Manifest> load_or_empty(const artifact::ChunkStore& store, const ContentId& tree);
EntriesByPath entries_by_path(const artifact::Manifest& tree);
artifact::Manifest manifest_of(EntriesByPath entries);
void erase_below(EntriesByPath& entries, const std::string& path);
/// Adds the entry and the directories above it, in place of anything that is in their way.
void place_entry(EntriesByPath& entries, const artifact::TreeEntry& entry);

struct SavedOutput {
  Fence attempt;
  std::string path;  ///< in the directory of that attempt
};
/// Where a checkpoint has an output file: .gpl/outputs/EPOCH.NUMBER.TASK/PATH.
std::string tree_path_of(const SavedOutput& output);
/// Also true for their directories.
bool is_among_saved_outputs(const std::string& tree_path);
std::optional<SavedOutput> saved_output_at(std::string_view tree_path);

/// Whether a checkpoint also has the small output files that `--out` does not name. A pattern
/// selects its files itself.
inline bool saves_unnamed_outputs(const JobDescription& job) {
  return job.checkpoint && !*job.checkpoint->is_pattern && *job.spec.downloads_changes &&
         job.spec.outputs.empty();
}

/// A session's checkpoint names the files that it has no room for. Each is a link at this prefix
/// and its path, whose target is its size in bytes.
inline constexpr std::string_view omitted_files_prefix = ".gpl/outputs/omitted/";

/// The part of a checkpoint that the job has saved. A stored one may also have the job's own files.
EntriesByPath saved_part_of(const artifact::Manifest& checkpoint, const CheckpointWish& wish);

/// The checkpoint of a pattern has only the job's changes. A deleted path is the target of a link
/// below .gpl/removed.
void add_removal(EntriesByPath& changes, const std::string& path);
bool is_removal(const artifact::TreeEntry& entry);
/// Records the content of a staged file that the job has changed, below .gpl/originals.
void add_original(EntriesByPath& changes, const artifact::TreeEntry& file);
/// Whether the entry is one of those two kinds, and so no file of the job.
bool describes_change(const artifact::TreeEntry& entry);
/// Adapts the changes to a tree that the user may have edited. An edit wins if the job changed only
/// the file's metadata. Returns the paths of the other edits, which the changes replace.
std::vector<std::string> rebase_changes(EntriesByPath& changes, const artifact::Manifest& tree);
/// Applies such a checkpoint. The result names it, for `applied_changes`.
artifact::Manifest with_changes(const artifact::Manifest& tree, const artifact::Manifest& changes,
                                const artifact::Digest& id);
/// Returns "" if the tree has none.
ContentId applied_changes(const artifact::Manifest& tree);

/// A submitted tree must not name another job's checkpoint.
void forget_applied_changes(artifact::Manifest& tree);

}  // namespace gpl::peer
