#include "peer/results/tree_files.h"

#include <algorithm>
#include <iterator>
#include <map>

#include "gpl/artifact/checkpoint_paths.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/text.h"
#include "peer/storage/checkpoint_tree.h"
#include "peer/storage/stored_lines.h"

namespace gpl::peer {
namespace {

wire::ResultFile listed_entry(const artifact::TreeEntry& entry, PeerId holder) {
  wire::StoredFile stored;
  stored.content = entry.link_target;
  for (const artifact::Digest& chunk : entry.chunks) stored.content += chunk.bytes();
  stored.holders = {holder};
  wire::ResultFile file{TaskId{}, entry.path, entry.size_bytes, entry.mode, entry.mtime_ns};
  file.is_link = entry.type == artifact::EntryType::symlink;
  file.is_folder = entry.type == artifact::EntryType::directory;
  file.stored = std::optional(std::move(stored));
  return file;
}

wire::ResultFile omitted_file(const artifact::TreeEntry& link, const Fence& attempt) {
  wire::StoredFile stored;
  stored.is_from_checkpoint = true;
  stored.unavailable =
      "exceeded the size limit for a second copy, so only the session's machine had it";
  wire::ResultFile file{attempt.task, link.path.substr(omitted_files_prefix.size()),
                        number_in<std::uint64_t>(link.link_target).value_or(0), 0644, 0};
  file.attempt = attempt;
  file.stored = std::optional(std::move(stored));
  return file;
}

/// Gives each file its SourceRole, and drops the files of other tasks.
void assign_to_tasks(std::vector<wire::ResultFile>& files, const artifact::Manifest& shared,
                     std::string_view lines, const std::optional<TaskRange>& tasks) {
  using wire::SourceRole;
  std::map<std::string, TaskId, std::less<>> owners;
  for (TaskId task; const auto line = attempt::line_at(lines, task.value); ++task.value)
    owners.emplace(stored_path(*line), task);
  for (wire::ResultFile& file : files) {
    if (shared.find(file.path) != nullptr) continue;
    file.role = SourceRole::skipped_output;
    for (std::string_view path = file.path; !path.empty(); path = ancestor_of(path, 1))
      if (const auto owner = owners.find(path); owner != owners.end()) {
        file.role = SourceRole::task_input;
        file.task = owner->second;
      }
  }
  std::erase_if(files, [&](const wire::ResultFile& file) {
    return tasks && *file.role != SourceRole::shared &&
           (*file.role == SourceRole::skipped_output ? file.is_folder
                                                     : !tasks->contains(file.task));
  });
}

}  // namespace

std::vector<wire::ResultFile> list_checkpoint(const artifact::ChunkStore& store,
                                              const JobDescription& job,
                                              const command::Checkpoint& checkpoint,
                                              const artifact::Manifest& input, PeerId self) {
  std::vector<wire::ResultFile> files;
  const Result<artifact::Manifest> tree = load_or_empty(store, checkpoint.tree);
  if (!tree.ok()) return files;  // a newer one has just replaced it
  for (const artifact::TreeEntry& entry : tree.value().entries) {
    if (entry.type == artifact::EntryType::symlink &&
        entry.path.starts_with(omitted_files_prefix) && !*checkpoint.is_inherited)
      files.push_back(omitted_file(entry, checkpoint.attempt));
    const std::optional<SavedOutput> output = saved_output_at(entry.path);
    if (entry.type == artifact::EntryType::directory ||
        (output ? output->attempt.task != checkpoint.attempt.task
                : !is_in_checkpoint_directory(job, entry.path)))
      continue;
    if (const artifact::TreeEntry* given = input.find(entry.path);
        given != nullptr && *given == entry)
      continue;
    wire::ResultFile& file = files.emplace_back(listed_entry(entry, self));
    file.task = checkpoint.attempt.task;
    file.attempt = output ? output->attempt : checkpoint.attempt;
    if (output) file.path = output->path;
    file.stored->value().is_from_checkpoint = true;
    file.stored->value().is_declared = output.has_value();
  }
  return files;
}

void list_removals(const artifact::ChunkStore& store, const JobDescription& job,
                   const command::Checkpoint& checkpoint, const artifact::Manifest& input,
                   std::vector<wire::ResultFile>& files) {
  // Only a cluster that gives jobs a layout can list removals.
  if (!job.checkpoint || *checkpoint.has_only_outputs || layout_of(job.spec).directory.empty())
    return;
  const Result<artifact::Manifest> tree = load_or_empty(store, checkpoint.tree);
  if (!tree.ok()) return;
  const auto add = [&](const std::string& path) {
    wire::ResultFile& file = files.emplace_back(wire::ResultFile{checkpoint.attempt.task, path});
    file.attempt = checkpoint.attempt;
    file.stored->emplace().is_from_checkpoint = true;
    file.is_removed = true;
  };
  for (const artifact::TreeEntry& entry : tree.value().entries)
    if (is_removal(entry) && lies_in_a_folder(entry.link_target)) add(entry.link_target);
  // A resumed task never had the staged copies of the other tasks' checkpoints.
  if (*job.checkpoint->is_pattern || (*job.checkpoint->resumes && is_spread(job))) return;
  for (const artifact::TreeEntry& entry : input.entries)
    if (artifact::covers(*job.checkpoint, entry.path) && tree.value().find(entry.path) == nullptr)
      add(entry.path);
}

bool is_in_checkpoint_directory(const JobDescription& job, const std::string& path) {
  return job.checkpoint && artifact::covers(*job.checkpoint, path);
}

Result<artifact::Manifest> load_source(const artifact::ChunkStore& store, const ContentId& tree,
                                       const ContentId& of_tasks) {
  Result<artifact::Manifest> own = load_or_empty(store, tree);
  if (!own.ok() || of_tasks.empty()) return own;
  const Result<artifact::Manifest> more = load_or_empty(store, of_tasks);
  if (!more.ok()) return more.error();
  artifact::Manifest both;
  std::ranges::set_union(own.value().entries, more.value().entries,
                         std::back_inserter(both.entries), {}, &artifact::TreeEntry::path,
                         &artifact::TreeEntry::path);
  return both;
}

Result<wire::Results> list_source_files(const artifact::ChunkStore& store,
                                        const JobDescription& job, const wire::AskResults& request,
                                        PeerId self) {
  const ContentId of_tasks = tree_of(job, DataSet::Kind::task_files);
  const Result<artifact::Manifest> tree = load_source(store, job.tree, of_tasks);
  if (!tree.ok()) return tree.error();
  wire::Results listing;
  for (const artifact::TreeEntry& entry : tree.value().entries)
    if (request.below->empty() || is_at_or_below(entry.path, *request.below))
      listing.files.push_back(listed_entry(entry, self));
  if (request.below->empty() || of_tasks.empty()) return listing;
  const Result<std::string> lines = read_stored_lines(store, job.tree);
  const Result<artifact::Manifest> shared =
      lines.ok() ? load_or_empty(store, job.tree) : lines.error();
  if (!shared.ok()) return shared.error();
  assign_to_tasks(listing.files, shared.value(), lines.value(), *request.tasks);
  return listing;
}

}  // namespace gpl::peer
